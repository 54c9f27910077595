import { posix } from 'node:path';
import { FsError } from '../base/errno.ts';
import { failedAt } from '../client/files/failed-at.ts';
import { treePath } from '../client/files/tree-path.ts';
import type { SnapshotClient } from '../client/meta/past/snapshot-client.ts';
import { SNAPSHOT_REQUEST_BYTES } from '../core/namespace/limits.ts';
import type { OwnPurge, PurgeOwn, PurgeOwnReply } from '../gen/ringfs/v1/versions.ts';
import { systemRandom } from '../io/os/system-random.ts';
import type { PurgeInfo, PurgeOptions } from './purge.ts';

/** Sends one request of an owner: with her key, or through a mount. */
export type AskPurge = (
  question: Pick<PurgeOwn, 'names' | 'request' | 'planned'>,
  signal: AbortSignal | undefined,
) => Promise<PurgeOwnReply>;

export const askingAs =
  (client: SnapshotClient, uid: number): AskPurge =>
  (question, signal) =>
    client.purgeOwn({ ...question, uid }, signal);

/** `purge` for the files of one user, in automatic history. Throws FsError. */
export async function purgeOwn(
  ask: AskPurge,
  given: string,
  { confirm = () => true, signal }: PurgeOptions,
): Promise<PurgeInfo> {
  const path = posix.resolve('/', given);
  const run = async (planned?: number): Promise<OwnPurge> => {
    const request = systemRandom.bytes(SNAPSHOT_REQUEST_BYTES);
    for (;;) {
      const { outcome } = await ask({ names: [...treePath(path).names], request, planned }, signal);
      if (outcome !== undefined) return outcome;
    }
  };
  const found = await run().catch(failedAt(path, signal));
  if (found.versions + found.keptVersions + found.livingFiles === 0) {
    throw new FsError('ENOENT', 'history has no earlier version of a file of yours there', { path });
  }
  const plan = infoOf(path, found);
  if (!(await confirm(plan))) return plan;
  return { ...infoOf(path, await run(found.index).catch(failedAt(path, signal))), done: true };
}

function infoOf(path: string, outcome: OwnPurge): PurgeInfo {
  const { files, versions, bytes, exists, keptVersions, snapshots } = outcome;
  const counted: readonly (readonly [string, number])[] = [
    [
      `versions that only an administrator can purge, in snapshots such as ${snapshots.join(', ')}`,
      keptVersions,
    ],
    ['files of yours that had this path, and still exist', outcome.livingFiles],
    ['deleted files that a client may still have open', outcome.openFiles],
    ['files that were changed or got this path after the plan', outcome.unplannedFiles],
    ['mounts that have not sent their changes', outcome.silentClients],
  ];
  const remains = counted.flatMap(([what, count]) => (count === 0 ? [] : `${what}: ${count}`));
  return { path, done: false, files, versions, bytes, snapshots: [], exists, remains };
}
