import { CliError } from '../../text/cli-error.ts';
import { formatPeers, type Peer } from '../../text/values.ts';
import { holdsMetadata, isUnused, lacksIdentity, type StoredIdentity, storedIdentity } from './identity.ts';
import type { ServerValues } from './server-settings.ts';

/**
 * Earlier releases read `id: 01` in a config file as `1`, and `data: 2026.10` as `2026.1`. A server
 * that has stored data under such a former name keeps it. All others get the names as written.
 */

export interface NamedValues {
  readonly values: ServerValues;
  /** One sentence for the operator about each former name that is kept. */
  readonly notes: readonly string[];
}

/** Throws CliError. */
export function withFormerNames(given: ServerValues): NamedValues {
  const former = given.asNumbers ?? {};
  if (given.data === undefined || Object.keys(former).length === 0) return { values: given, notes: [] };
  const data = dataOf(given.data, given);
  const found = ownerOf(data);
  const lists = (id: string | undefined): boolean => given.peers?.some((peer) => peer.id === id) === true;
  const keepsId =
    former.id !== undefined &&
    (found === undefined ? lists(former.id) && !lists(given.id) : found.serverId === former.id);
  const members = Object.keys(found?.initialMembers ?? {});
  const keepsPeers = keepsId || former.peers?.some(({ id }) => members.includes(id) && !lists(id)) === true;
  const keepsCluster = found !== undefined && found.clusterId === former.clusterId;
  const values: ServerValues = {
    ...given,
    data,
    id: keepsId ? former.id : given.id,
    peers: keepsPeers ? (former.peers ?? given.peers) : given.peers,
    clusterId: keepsCluster ? former.clusterId : given.clusterId,
  };
  return { values, notes: notesOn(given, values) };
}

/** Undefined if `data` has never had data. */
function ownerOf(data: string): StoredIdentity | undefined {
  const found = lacksIdentity(data) ? undefined : storedIdentity(data);
  return found === undefined || isUnused(data, found) ? undefined : found;
}

function dataOf(written: string, { id, asNumbers = {} }: ServerValues): string {
  const former = asNumbers.data;
  if (former === undefined) return written;
  const owner = ownerOf(former);
  // Metadata without an owner counts too. The start then says that the identity is missing.
  const isOwn = owner === undefined ? holdsMetadata(former) : owner.serverId === (asNumbers.id ?? id);
  if (!isOwn) return written;
  if (ownerOf(written) === undefined) return former;
  throw new CliError(
    `both ${written} and ${former} have the data of a server, and an earlier RingFS read 'data: ${written}' as ${former}`,
    `write the right one in quotes, such as data: "${former}"`,
  );
}

const textOf = (value: string | readonly Peer[] | undefined): string =>
  typeof value === 'object' ? formatPeers(value) : (value ?? '');

function notesOn(given: ServerValues, kept: ServerValues): readonly string[] {
  const keys = { data: 'data', id: 'id', peers: 'peers', 'cluster-id': 'clusterId' } as const;
  return Object.entries(keys).flatMap(([name, key]) => {
    const [written, used] = [textOf(given[key]), textOf(kept[key])];
    return written === used
      ? []
      : [
          `${name} stays ${used}, as an earlier RingFS read ${written}; write '${name}: "${used}"' in the config file`,
        ];
  });
}
