import { totalLength } from '../../../base/bytes.ts';
import type { Ino } from '../../../base/ids.ts';
import type { Stored } from '../../../content/block-upload.ts';
import { endOf, extentsIn, isSameExtent } from '../../../core/namespace/extents.ts';
import type { Chunk, Extent } from '../../../gen/ringfs/v1/namespace.ts';
import { PreconditionFailed } from '../../../ports/meta-service.ts';
import type { VfsCore } from '../core.ts';
import { writeExtents } from '../op.ts';
import { USED_PART_MAX } from './sparse-blocks.ts';

/** Commits for one set of copies, while other mounts change the chunk. */
const TRIES_MAX = 3;

/**
 * Replaces content of `source` by copies of it. Ranges that were written since are left out. So
 * writers neither wait while the copies are made, nor make them useless.
 *
 * Throws PreconditionFailed if it gives up. `isLocked`: the caller holds the inode's commit lock.
 */
export async function commitCopies(
  core: VfsCore,
  source: Chunk,
  copies: Stored,
  isLocked: boolean,
): Promise<void> {
  const state = isLocked ? undefined : core.inodes.get(source.ino);
  if (state === undefined) return await commitUnchanged(core, source, copies);
  await state.commitLock.run(() => commitUnchanged(core, source, copies));
}

async function commitUnchanged(core: VfsCore, source: Chunk, copies: Stored): Promise<void> {
  const { ino, index } = source;
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const [now] = (await core.meta.getChunks(ino as Ino, index, 1)).chunks;
    if (now === undefined) break;
    const extents = unchangedParts(copies.extents, source.extents, now.extents);
    // The new blocks would be sparse from the start.
    if (totalLength(extents) < totalLength(copies.extents) * USED_PART_MAX) break;
    const op = writeExtents({ ino, extents, clearSuidSgid: false, keepSize: true, keepTimes: true });
    try {
      await core.commit([op], {
        uploadedAt: copies.uploadedAt,
        preconditions: [{ body: { $case: 'chunk', value: { ino, index, version: now.version } } }],
      });
      return;
    } catch (thrown) {
      if (!(thrown instanceof PreconditionFailed)) throw thrown;
    }
  }
  throw new PreconditionFailed([]);
}

/**
 * The parts of `copies` in which two layouts of a chunk agree. A block is named by its content, so
 * equal extents have equal bytes, whatever has happened in between. Two holes agree too.
 */
function unchangedParts(
  copies: readonly Extent[],
  before: readonly Extent[],
  now: readonly Extent[],
): Extent[] {
  const agree = (from: number, to: number): boolean => {
    const [[a], [b]] = [extentsIn(before, from, to), extentsIn(now, from, to)];
    return a === undefined || b === undefined ? a === b : isSameExtent(a, b);
  };
  return copies.flatMap((copy) => {
    const within = [before, now].flatMap((layout) => extentsIn(layout, copy.offset, endOf(copy)));
    const edges = new Set([copy, ...within].flatMap((extent) => [extent.offset, endOf(extent)]));
    const ranges: { readonly from: number; to: number }[] = [];
    let from = copy.offset;
    for (const to of [...edges].sort((a, b) => a - b).slice(1)) {
      if (agree(from, to)) {
        const last = ranges.at(-1);
        if (last?.to === from) last.to = to;
        else ranges.push({ from, to });
      }
      from = to;
    }
    return ranges.flatMap((range) => extentsIn([copy], range.from, range.to));
  });
}
