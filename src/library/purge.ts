import { posix } from 'node:path';
import { FsError } from '../base/errno.ts';
import type { CallOptions } from '../client/files/call-options.ts';
import { failedAt } from '../client/files/failed-at.ts';
import { treePath } from '../client/files/tree-path.ts';
import type { SnapshotClient } from '../client/meta/past/snapshot-client.ts';
import { SNAPSHOT_REQUEST_BYTES } from '../core/namespace/limits.ts';
import type { PurgePlan, PurgeResult } from '../gen/ringfs/v1/meta.ts';
import type { OwnPurge, PurgeOwn, PurgeOwnReply } from '../gen/ringfs/v1/versions.ts';
import { systemRandom } from '../io/os/system-random.ts';

/** What a purge forgets. */
export interface PurgeInfo {
  readonly path: string;
  /** False while it is only a plan. */
  readonly done: boolean;
  readonly files: number;
  readonly versions: number;
  /** The sum of the sizes of the versions. */
  readonly bytes: number;
  /** The names of the snapshots that get gaps. */
  readonly snapshots: readonly string[];
  /**
   * The other paths that these versions had, which lose them too. A path with a slash at its end
   * stands for several below it. Absent if there are none.
   */
  readonly otherPaths?: readonly string[];
  /** A file has the path now. It stays as it is. */
  readonly exists: boolean;
  /** Where the cluster still keeps some of the content, for people. */
  readonly remains: readonly string[];
}

export interface PurgeOptions extends CallOptions {
  /** Gets the plan. Unless it answers true, nothing is changed. */
  readonly confirm?: (plan: PurgeInfo) => boolean | Promise<boolean>;
  /** Looks for neither small copies nor earlier paths, and also takes changes after the plan. */
  readonly lenient?: boolean | undefined;
}

/** See RingFs.purge. */
export async function purge(
  client: SnapshotClient,
  given: string,
  { confirm = () => true, signal, lenient }: PurgeOptions,
): Promise<PurgeInfo> {
  const path = posix.resolve('/', given);
  const found = await client.planPurge(path, signal, lenient).catch(failedAt(path, signal));
  const { files, versions, bytes, snapshots, exists, reach } = found;
  const others = reach !== undefined && reach.otherPaths.length > 0 && { otherPaths: reach.otherPaths };
  const plan = {
    path,
    done: false,
    files,
    versions,
    bytes,
    snapshots,
    ...others,
    exists,
    remains: keptBy(found),
  };
  if (!(await confirm(plan))) return plan;
  const planned = lenient === true ? undefined : reach?.index;
  const result = await client.purge(path, signal, planned).catch(failedAt(path, signal));
  return { ...plan, done: true, remains: [...plan.remains, ...missedBy(result)] };
}

const keptBy = ({ living, sharers, overwritten, reach }: PurgePlan): string[] => [
  ...living.map((path) => `${path} had this path, and still exists`),
  ...sharers.map((path) => `${path} shares stored content with it, now or in its past`),
  ...(reach?.earlier ?? []).map(
    (path) => `${path} was deleted or replaced before its directory got this path`,
  ),
  ...(overwritten ? ['the present file has blocks with overwritten bytes; replace it by a new file'] : []),
];

const missedBy = ({ openFiles, silentClients, unplannedFiles = 0 }: PurgeResult): string[] => [
  ...(openFiles > 0 ? [`deleted files that a client may still have open: ${openFiles}`] : []),
  ...(unplannedFiles > 0
    ? [`files that were changed or got this path after the plan: ${unplannedFiles}`]
    : []),
  ...silentClients.map((client) => `${client} has not sent its changes`),
];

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
  const plan = ownInfo(path, found);
  if (!(await confirm(plan))) return plan;
  return { ...ownInfo(path, await run(found.index).catch(failedAt(path, signal))), done: true };
}

function ownInfo(path: string, outcome: OwnPurge): PurgeInfo {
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
