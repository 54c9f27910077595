import { FILE_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import { withoutSuidSgid } from '../../../base/posix.ts';
import type { Attr, CopyRange, Extent, OpResult } from '../../../gen/ringfs/v1/namespace.ts';
import { checkRegular, chunksHeld, extentsOf, replaceAllContent, replaceContent } from '../content.ts';
import { type CommitContext, fail } from '../context.ts';
import { chunkOf, chunkStart, endOf, inlineLength, sliceExtent } from '../extents.ts';
import { chunkKey, inodeKey } from '../keys.ts';
import { LEVEL } from '../level.ts';
import {
  COPY_CHUNKS_PER_COMMIT_MAX,
  COPY_EXTENTS_PER_COMMIT_MAX,
  COPY_INLINE_BYTES_PER_COMMIT_MAX,
} from '../limits.ts';
import { type InodeOperation, NONE } from '../operation.ts';
import type { Rows } from '../types.ts';

/**
 * copy_file_range(2) between two files, or within one file. Blocks get another reference, and holes
 * stay holes. Throws EINVAL if the ranges overlap. Copies less than requested if the source ends
 * earlier, or if the limits of one commit are reached.
 */
function apply(ctx: CommitContext, op: CopyRange): OpResult {
  const target = ctx.inode(ctx.resolve(op.ino));
  const source = ctx.inode(ctx.resolve(op.source));
  checkRegular(target);
  checkRegular(source);
  if (op.whole === true && ctx.level >= LEVEL.wholeContent) return copyWhole(ctx, target, source, op);
  const asked = Math.min(op.length, source.size - op.sourceOffset);
  if (asked <= 0) return { ino: target.ino, offset: op.offset, length: 0 };
  const room = FILE_SIZE_BYTES_MAX - op.offset;
  if (room <= 0) fail('EFBIG');
  if (target.ino === source.ino && Math.abs(op.offset - op.sourceOffset) < asked) {
    fail('EINVAL', 'the ranges overlap');
  }

  const shift = op.offset - op.sourceOffset;
  const from = op.sourceOffset;
  const piece = takeExtents(ctx.rows, source, from, from + Math.min(asked, room));
  const end = clearableEnd(ctx.rows, target, op.offset, piece.to + shift);
  const extents = shifted(piece.extents, shift, end);
  const allocation = replaceContent(ctx, target, op.offset, end, extents);
  const changes: Partial<Attr> = {
    size: Math.max(target.size, end),
    ...allocation,
    ...ctx.mtime(),
    ...ctx.ctime(),
  };
  if (op.clearSuidSgid) changes.mode = withoutSuidSgid(target.mode);
  ctx.update(target, changes, true);
  return { ino: target.ino, offset: op.offset, length: end - op.offset };
}

/** Like a truncation, this is one step for a file of any size. */
function copyWhole(ctx: CommitContext, target: Attr, source: Attr, op: CopyRange): OpResult {
  if (target.ino === source.ino) fail('EINVAL', 'the ranges overlap');
  const { ino, size, mtimeSec, mtimeNsec } = source;
  const extents = extentsOf(ctx.rows, ino, chunksHeld(ctx.rows, ino, 0, size));
  const allocation = replaceAllContent(ctx, target, extents);
  const mode = op.clearSuidSgid ? withoutSuidSgid(target.mode) : target.mode;
  ctx.update(target, { size, ...allocation, mode, mtimeSec, mtimeNsec, ...ctx.ctime() }, true);
  return { ino: target.ino, offset: 0, length: size };
}

/**
 * The extents of [from, to) and the end of the range that they cover. The end is less than `to` if
 * a limit of one commit is reached.
 */
function takeExtents(
  rows: Rows,
  source: Attr,
  from: number,
  to: number,
): { readonly extents: readonly Extent[]; readonly to: number } {
  const chunks = chunksHeld(rows, source.ino, from, to, COPY_CHUNKS_PER_COMMIT_MAX + 1);
  const beyond = chunks[COPY_CHUNKS_PER_COMMIT_MAX];
  const limit = beyond === undefined ? to : Math.min(to, chunkStart(beyond));
  const taken: Extent[] = [];
  let inlineBytes = 0;
  for (const extent of extentsOf(rows, source.ino, chunks.slice(0, COPY_CHUNKS_PER_COMMIT_MAX))) {
    if (endOf(extent) <= from) continue;
    if (extent.offset >= limit) break;
    inlineBytes += inlineLength(extent);
    const full =
      taken.length >= COPY_EXTENTS_PER_COMMIT_MAX || inlineBytes > COPY_INLINE_BYTES_PER_COMMIT_MAX;
    if (full) return { extents: taken, to: extent.offset };
    taken.push(sliceExtent(extent, Math.max(from, extent.offset), Math.min(limit, endOf(extent))));
  }
  return { extents: taken, to: limit };
}

/**
 * The end of the range from `from` on that one commit may replace in the target. It is at most
 * `to`, and at least one chunk beyond `from` unless `to` is closer.
 */
function clearableEnd(rows: Rows, target: Attr, from: number, to: number): number {
  const held = chunksHeld(rows, target.ino, from, Math.min(to, target.size), COPY_CHUNKS_PER_COMMIT_MAX + 2);
  const beyond = held[COPY_CHUNKS_PER_COMMIT_MAX + 1];
  return beyond === undefined ? to : Math.min(to, chunkStart(beyond));
}

/** `extents` moved by `shift` and cut off at `end`. */
function shifted(extents: readonly Extent[], shift: number, end: number): Extent[] {
  const out: Extent[] = [];
  for (const extent of extents) {
    const moved = { ...extent, offset: extent.offset + shift };
    if (moved.offset >= end) break;
    out.push(sliceExtent(moved, moved.offset, Math.min(end, endOf(moved))));
  }
  return out;
}

export const copyRange: InodeOperation<CopyRange> = {
  subject: 'inode',
  apply,
  rows: ({ ino, offset, source, sourceOffset }) => [
    inodeKey(ino),
    chunkKey(ino, chunkOf(offset)),
    inodeKey(source),
    chunkKey(source, chunkOf(sourceOffset)),
  ],
  changes: ({ ino }) => [ino],
  extents: () => NONE,
  content: () => 'offsets',
  readsXattrsIf: () => undefined,
};
