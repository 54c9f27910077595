import { unless } from '../base/errno.ts';
import type { HistoryComponents } from '../client/files/history/components.ts';
import { History } from '../client/files/history/history.ts';
import { openPast } from '../client/files/history/past.ts';
import { treePath } from '../client/files/tree-path.ts';
import type { Owner, Snapshot } from '../gen/ringfs/v1/namespace.ts';
import { systemRandom } from '../io/os/system-random.ts';
import type { TreeClient } from './tree-client.ts';

export function historyComponents(client: TreeClient, owner: Owner): HistoryComponents {
  const { meta, tree, blocks, rights } = client;
  return {
    present: meta,
    snapshots: meta.snapshots,
    versions: meta.versions,
    blocks,
    packer: meta.packerFor(blocks),
    random: systemRandom,
    owner,
    squash: rights?.squash,
    user: client.identityOf(owner),
    readOnly:
      tree === meta
        ? rights?.readOnly
          ? `client ${rights.name} may only read`
          : undefined
        : 'this connection shows a snapshot',
  };
}

/** The past of the files of a client. */
export const historyOf = (client: TreeClient, owner: Owner): History =>
  new History(historyComponents(client, owner));

/** Throws EACCES or ENOENT if the key is a person's, and she may not enter the snapshot. */
async function enter(
  client: TreeClient,
  owner: Owner,
  snapshot: Snapshot,
  signal?: AbortSignal,
): Promise<Snapshot> {
  const { name, path } = snapshot;
  const components = historyComponents(client, owner);
  if (components.user !== undefined) await openPast(components, name, treePath(path).names, signal);
  return snapshot;
}

/** For a connection that shows the past `at`. Throws as `enter` does. */
export async function requireEntrance(
  client: TreeClient,
  owner: Owner,
  at: string | undefined,
): Promise<void> {
  if (at !== undefined && client.rights !== undefined) {
    await enter(client, owner, await client.meta.snapshots.find(at));
  }
}

/** Without those that a person may not enter. */
export async function openSnapshots(
  client: TreeClient,
  owner: Owner,
  snapshots: readonly Snapshot[],
  signal?: AbortSignal,
): Promise<Snapshot[]> {
  const open: Snapshot[] = [];
  for (const snapshot of snapshots) {
    if (await enter(client, owner, snapshot, signal).catch(unless('EACCES', 'ENOENT'))) open.push(snapshot);
  }
  return open;
}
