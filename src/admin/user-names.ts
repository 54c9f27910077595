import { FsError } from '../base/errno.ts';
import type { ClientRights } from '../gen/ringfs/v1/namespace.ts';
import { ownerNames } from '../io/os/owner-names.ts';
import { CliError } from '../text/cli-error.ts';
import { type ClusterClient, listRights } from './cluster-client.ts';

/**
 * The names of users on this machine. A server often has no accounts of users. A client with that
 * `--squash` then gives the name, if the key of this process may list the clients. A gateway
 * gives a function that returns its copy of them.
 */
export async function userNames(
  uids: readonly number[],
  source?: ClusterClient | (() => Promise<ClientRights[]>),
): Promise<Map<number, string>> {
  const names = await ownerNames('user', uids);
  const unknown = new Set(uids.filter((uid) => !names.has(uid)));
  if (unknown.size === 0 || source === undefined) return names;
  const clients = await (typeof source === 'function' ? source() : listRights(source)).catch(
    (error: unknown) => {
      if (error instanceof CliError || error instanceof FsError) return [];
      throw error;
    },
  );
  // Of `alice` and `alice-laptop`, the first is the person.
  const shortFirst = clients.sort((a, b) => a.name.length - b.name.length);
  for (const { name, squash } of shortFirst) {
    if (squash !== undefined && unknown.delete(squash.uid)) names.set(squash.uid, name);
  }
  return names;
}
