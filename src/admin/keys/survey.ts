import { credentialsOf, type Generation, generationOf } from '../../core/namespace/credentials.ts';
import type { ClientState, ServerAddress } from '../../gen/ringfs/v1/admin.ts';
import type { KeysRequest, ServerKeys } from '../../gen/ringfs/v1/keys.ts';
import { BlockNodeMode } from '../../gen/ringfs/v1/namespace.ts';
import { CallDenied, CallUnknown, callAdmin } from '../../io/grpc/admin-client.ts';
import { CliError } from '../../text/cli-error.ts';
import { askForClients, askForLinks, type ClusterClient } from '../cluster-client.ts';
import { deniedError } from '../no-servers.ts';
import { NodeClient } from '../node-client.ts';

/** Finds out who has which cluster key. */

const CALL_TIMEOUT_MS = 20_000;

export type Server = ServerKeys & ServerAddress;

export interface Survey {
  /** By id, so that all commands change them in the same order. */
  readonly servers: readonly Server[];
  readonly silent: readonly (ServerAddress & { readonly reason: string })[];
}

/** Makes a change at one server if `change` is given. Throws CliError. */
export async function askForKeys(
  { id, address }: ServerAddress,
  change?: KeysRequest['change'],
): Promise<Server> {
  const failed = (reason: string): CliError =>
    new CliError(`${id}: ${reason}`, 'mend that, and repeat this command; it goes on where it has stopped');
  const { result } = await callAdmin(address, 'manageKeys', { change }, CALL_TIMEOUT_MS).catch(
    (error: unknown) => {
      if (error instanceof CallDenied) throw deniedError(error.message);
      throw failed(error instanceof CallUnknown ? 'it runs an earlier release' : (error as Error).message);
    },
  );
  if (result?.$case !== 'state') throw failed(result?.value ?? 'empty answer');
  if (result.value.id !== id) throw failed(`${result.value.id} answers at ${address}`);
  return { ...result.value, address };
}

/** Asks all members and block nodes. Throws CliError if there is no leader. */
export async function surveyServers(cluster: ClusterClient): Promise<Survey> {
  const members = await cluster.members();
  const { nodes } = await new NodeClient(cluster).list();
  const present = nodes.flatMap(({ info, mode }) => (mode !== BlockNodeMode.REMOVED && info) || []);
  const addresses = new Map([...present, ...members].map(({ id, address }) => [id, address]));
  const all = [...addresses.keys()].sort().map((id) => ({ id, address: addresses.get(id)! }));
  const answers = await Promise.allSettled(all.map((server) => askForKeys(server)));
  return {
    servers: answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : [])),
    silent: answers.flatMap((answer, at) =>
      answer.status === 'rejected' ? { ...all[at]!, reason: (answer.reason as Error).message } : [],
    ),
  };
}

/**
 * A key or a token of a client, the links from her sessions, or a process with the cluster key
 * itself.
 */
export interface Holder {
  readonly name: string;
  readonly kind: 'key' | 'token' | 'links' | 'cluster key';
  readonly label: string | null;
  readonly state: Exclude<Generation, 'current'>;
  readonly connectedFrom: readonly string[];
}

export interface Holders {
  /** All that lack the newest key. */
  readonly holders: readonly Holder[];
  /** Credentials whose issuer the leader has yet to record. */
  readonly unrecorded: number;
}

/** `accepted` names the keys of the cluster, the newest first. Throws CliError. */
export async function findHolders(
  cluster: ClusterClient,
  accepted: readonly string[],
  servers: readonly Server[],
): Promise<Holders> {
  const hosts = new Map<string, Set<string>>();
  for (const { role, name, keyId, host } of servers.flatMap(({ oldPeers }) => oldPeers)) {
    const peer = role === 'client' ? `${name}/${keyId}` : name;
    hosts.set(peer, (hosts.get(peer) ?? new Set<string>()).add(host));
  }
  const ofPeer = accepted.length > 1 ? 'old' : 'dead';
  const holders: Holder[] = [...hosts]
    .filter(([peer]) => !peer.includes('/'))
    .map(([name, from]) => ({
      name,
      kind: 'cluster key',
      label: null,
      state: ofPeer,
      connectedFrom: [...from],
    }));
  let unrecorded = 0;
  const clients = await askForClients(cluster, undefined);
  for (const { rights, connectedFrom, connectedKeys } of clients) {
    if (rights === undefined) continue;
    for (const credential of credentialsOf(rights)) {
      const { keyId, label, isToken, issuer } = credential;
      if (issuer === undefined) unrecorded++;
      const state = generationOf(credential, accepted);
      // Another machine may have a copy of a key that is renewed.
      const old = hosts.get(`${rights.name}/${keyId}`);
      if (state === 'current' && old === undefined) continue;
      const streams = connectedFrom.filter((_, at) => connectedKeys[at] === keyId);
      holders.push({
        ...{ name: rights.name, kind: isToken === true ? 'token' : 'key', label },
        state: state === 'current' ? ofPeer : state,
        connectedFrom: old === undefined ? streams : [...old],
      });
    }
  }
  return { holders: [...holders, ...(await sessionLinks(cluster, clients))], unrecorded };
}

/**
 * One holder for each person and state. Other links end with their token, which is a holder itself.
 */
async function sessionLinks(cluster: ClusterClient, clients: readonly ClientState[]): Promise<Holder[]> {
  const pageKeys = new Set(clients.flatMap(({ rights }) => rights?.directory?.pageKeyId ?? []));
  const holders = new Map<string, Holder>();
  for (const { link, isOld, isDead } of (await askForLinks(cluster, { ask: undefined })).links) {
    if (link === undefined || !pageKeys.has(link.keyId) || !(isOld || isDead)) continue;
    const [name, state] = [link.maker, isDead ? 'dead' : 'old'] as const;
    holders.set(`${name}/${state}`, { name, kind: 'links', label: null, state, connectedFrom: [] });
  }
  return [...holders.values()];
}
