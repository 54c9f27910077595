import { forEachLimited } from '../../base/async.ts';
import { asFsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import { isDirectory, S_IFDIR } from '../../base/posix.ts';
import type { Tree, TreeMeta } from '../../client/files/tree.ts';
import { listAll } from '../../client/vfs/listing.ts';
import { apparentBytes } from '../../core/namespace/usage/charge.ts';
import type { Listed } from './describe.ts';
import {
  GATEWAY_USAGE_WAIT_MS,
  GATEWAY_USAGE_WALKED_ENTRIES_MAX,
  GATEWAY_USAGE_WALKS_MAX,
} from './limits.ts';
import type { Overview } from './overview.ts';

/** What `?details` adds to a page of a listing. Each function asks once for the whole page. */

/**
 * Gives each directory the sums of all below it. The past and clusters below level 3 have none.
 * Mounts are not asked to flush, because a page lists again and again.
 */
export async function withUsage(
  tree: Tree,
  entries: readonly Listed[],
  signal: AbortSignal,
): Promise<readonly Listed[]> {
  const inos = entries.flatMap(({ type, attr, usage }) =>
    type === S_IFDIR && attr !== undefined && usage === undefined ? [attr.ino as Ino] : [],
  );
  if (inos.length === 0) return entries;
  // The sums may need a write of the cluster. A user must still get her list if that fails.
  const patience = AbortSignal.any([signal, AbortSignal.timeout(GATEWAY_USAGE_WAIT_MS)]);
  if (tree.person !== undefined) {
    const walked = await walkedUsages(tree.meta, inos, patience);
    return entries.map((entry) => ({ ...entry, usage: entry.usage ?? walked.get(entry.attr?.ino ?? 0) }));
  }
  const reply = await tree.meta.usage?.(inos, false, patience).catch(() => undefined);
  const sums = new Map(reply?.usages.map((sum, i) => [inos[i] as number, sum]));
  return entries.map((entry) => {
    const sum = sums.get(entry.attr?.ino ?? 0);
    // A directory that was removed meanwhile does not count itself.
    if (sum === undefined || sum.directories === 0) return entry;
    const { bytes, files, directories } = sum;
    return { ...entry, usage: { bytes, apparentBytes: apparentBytes(sum), files, directories } };
  });
}

/**
 * The sums of the cluster count what a person cannot see, so her directories are walked, as by
 * du(1). They share a budget, and one that exceeds its share has no sums.
 */
async function walkedUsages(
  meta: TreeMeta,
  inos: readonly Ino[],
  signal: AbortSignal,
): Promise<ReadonlyMap<number, Listed['usage']>> {
  const usages = new Map<number, Listed['usage']>();
  if (meta.isPast === true) return usages;
  const share = GATEWAY_USAGE_WALKED_ENTRIES_MAX / inos.length;
  await forEachLimited(inos, GATEWAY_USAGE_WALKS_MAX, async (ino) => {
    usages.set(ino, await walkedUsage(meta, ino, share, signal).catch(() => undefined));
  });
  return usages;
}

async function walkedUsage(
  meta: TreeMeta,
  top: Ino,
  entriesMax: number,
  signal: AbortSignal,
): Promise<Listed['usage']> {
  const sums = { bytes: 0, apparentBytes: 0, files: 0, directories: 1 };
  const seen = new Set<number>();
  const todo = [await meta.getattr(top, signal)];
  let entries = 0;
  for (let directory = todo.pop(); directory !== undefined; directory = todo.pop()) {
    // The size of a directory is the number of its entries.
    entries += directory.size;
    if (entries > entriesMax) return undefined;
    try {
      for await (const page of listAll(meta, directory.ino as Ino, { limit: READDIR_ENTRIES_MAX, signal })) {
        for (const { attr } of page) {
          if (seen.has(attr.ino)) continue;
          seen.add(attr.ino);
          if (isDirectory(attr)) {
            sums.directories++;
            todo.push(attr);
            continue;
          }
          sums.files++;
          sums.bytes += attr.allocatedBytes;
          sums.apparentBytes += attr.size;
        }
      }
    } catch (thrown) {
      if (directory.ino === top || asFsError(thrown).code !== 'EACCES') throw thrown;
    }
  }
  return sums;
}

export async function withOwners(
  overview: Pick<Overview, 'userNames'> | undefined,
  entries: readonly Listed[],
): Promise<readonly Listed[]> {
  const names = await overview?.userNames([...new Set(entries.flatMap(({ attr }) => attr?.uid ?? []))]);
  return entries.map((entry) => ({ ...entry, owner: entry.attr && names?.get(entry.attr.uid) }));
}
