import type { KeysReply, KeysRequest, OldPeer } from '../../gen/ringfs/v1/keys.ts';
import type { PeerConnection } from '../../io/grpc/peer-connections.ts';
import { principalOfName } from '../../io/tls/client-key.ts';
import { ClusterKey } from '../../io/tls/cluster-key.ts';
import { KeyError } from '../../io/tls/key-error.ts';
import { addClusterKey, dropOldClusterKey, writeProblemOf } from '../../io/tls/key-file.ts';
import type { KeyRing } from '../../io/tls/key-ring.ts';
import type { Logger } from '../../ports/logger.ts';

/** The part of one server in `ringfs key rotate`. */

/** It bounds the size of a reply. */
const PEERS_MAX = 5_000;

export interface ManageKeysComponents {
  readonly id: string;
  readonly keys: KeyRing | undefined;
  readonly logger: Logger;
  /** Undefined if this server cannot see all its connections. */
  readonly connections: (() => readonly PeerConnection[]) | undefined;
}

const refused = (value: string): KeysReply => ({ result: { $case: 'refused', value } });

/** It never waits, so two requests cannot interleave. */
export function manageKeys(
  { id, keys, logger, connections }: ManageKeysComponents,
  { change }: KeysRequest,
): KeysReply {
  // Another process may share the file, or an operator may just have changed it.
  keys?.refresh(logger);
  if (keys?.clusterKey === undefined) return refused(`${id} has no cluster key`);
  const obstacle =
    connections === undefined
      ? 'it cannot tell the keys of its connections; start it without --tls, and with the switch grpc-sockets'
      : keys.problem;
  if (change !== undefined) {
    if (obstacle !== undefined) return refused(obstacle);
    try {
      changeFile(keys.file, keys.clusterKey.fingerprints, change);
    } catch (error) {
      if (!(error instanceof KeyError)) throw error;
      return refused(error.message);
    }
    keys.refresh(logger);
  }
  const key = keys.clusterKey;
  const old = (connections?.() ?? []).filter(
    ({ certificate }) => certificate === undefined || key.issuerOf(certificate) !== key.fingerprint,
  );
  const closes = change !== undefined && change.$case !== 'handOver';
  // The caller has the newest key by now, so its own connection stays.
  if (closes) for (const connection of old) connection.close();
  const value = {
    id,
    accepted: [...key.fingerprints],
    obstacle,
    writeProblem: writeProblemOf(keys.file),
    oldPeers: closes ? [] : peersOf(old),
  };
  return { result: { $case: 'state', value } };
}

/** Repeating a change does nothing. Throws KeyError. */
function changeFile(
  file: string,
  [newest, old]: readonly string[],
  change: NonNullable<KeysRequest['change']>,
): void {
  if (change.$case === 'handOver') {
    const { key, replaces } = change.value;
    const next = ClusterKey.parse(key);
    if (next.fingerprint === newest) return;
    // Clients and settings may depend on either key of an unfinished replacement.
    if (old !== undefined || newest !== replaces) throw new KeyError(`it has another new key, ${newest}`);
    addClusterKey(file, next.lines[0]!);
  } else if (change.$case === 'keepOnly') {
    if (newest !== change.value) throw new KeyError(`its newest key is ${newest}, and not ${change.value}`);
    if (old !== undefined) dropOldClusterKey(file);
  }
}

function peersOf(connections: readonly PeerConnection[]): OldPeer[] {
  const peers = new Map<string, OldPeer>();
  for (const { host, certificate } of connections) {
    const principal = principalOfName(certificate?.subjectAltName);
    if (principal !== undefined) peers.set(`${certificate?.subjectAltName} ${host}`, { ...principal, host });
  }
  return [...peers.values()].slice(0, PEERS_MAX);
}
