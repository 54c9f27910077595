import { ownerNames } from '../io/os/owner-names.ts';
import { CliError } from '../text/cli-error.ts';
import { type ClusterClient, listRights } from './cluster-client.ts';

/**
 * The names of users on this machine. A server often has no accounts of users. A client with that
 * `--squash` then gives the name, if the key of this process may list the clients.
 */
export async function userNames(
  uids: readonly number[],
  cluster?: ClusterClient,
): Promise<Map<number, string>> {
  const names = await ownerNames('user', uids);
  const unknown = new Set(uids.filter((uid) => !names.has(uid)));
  if (unknown.size === 0 || cluster === undefined) return names;
  const clients = await listRights(cluster).catch((error: unknown) => {
    if (error instanceof CliError) return [];
    throw error;
  });
  // Of `alice` and `alice-laptop`, the first is the person.
  const shortFirst = clients.sort((a, b) => a.name.length - b.name.length);
  for (const { name, squash } of shortFirst) {
    if (squash !== undefined && unknown.delete(squash.uid)) names.set(squash.uid, name);
  }
  return names;
}
