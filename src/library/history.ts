import type { HistoryComponents } from '../client/files/history/components.ts';
import { History } from '../client/files/history/history.ts';
import type { Owner } from '../gen/ringfs/v1/namespace.ts';
import { systemRandom } from '../io/os/system-random.ts';
import type { TreeClient } from './tree-client.ts';

export const historyComponents = (
  { meta, tree, blocks, rights }: TreeClient,
  owner: Owner,
): HistoryComponents => ({
  present: meta,
  snapshots: meta.snapshots,
  versions: meta.versions,
  blocks,
  random: systemRandom,
  owner,
  squash: rights?.squash,
  readOnly:
    tree === meta
      ? rights?.readOnly
        ? `client ${rights.name} may only read`
        : undefined
      : 'this connection shows a snapshot',
});

/** The past of the files of a client. */
export const historyOf = (client: TreeClient, owner: Owner): History =>
  new History(historyComponents(client, owner));
