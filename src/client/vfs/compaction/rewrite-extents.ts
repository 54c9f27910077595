import { concatBytes, totalLength } from '../../../base/bytes.ts';
import type { Ino } from '../../../base/ids.ts';
import { cutIntoBlocks } from '../../../content/block-cutter.ts';
import { type Stored, storeBlocks } from '../../../content/block-upload.ts';
import { fetchExtents, inlineExtent, type Piece } from '../../../content/extents.ts';
import { chunkOf, extentsIn, isPacked } from '../../../core/namespace/extents.ts';
import type { Chunk, Extent } from '../../../gen/ringfs/v1/namespace.ts';
import type { VfsCore } from '../core.ts';
import { VFS_INLINE_EXTENTS_MAX } from '../limits.ts';
import { commitCopies } from './commit-copies.ts';

/**
 * These functions keep the content and change only how it is stored. They return false if there was
 * nothing to do, and throw as `commitCopies` does.
 *
 * `isFull`: the chunk's row has no room for a write that was accepted. The flush of that write is
 * the caller, and holds the inode's commit lock.
 */

/**
 * Rewrites a window of a file as one block if it has more than `extentsMax` extents. The content of
 * a small file stays inline. Holes that are filled count in quotas. So while there are any, holes
 * are filled only if `isFull`.
 */
export async function joinWindow(
  core: VfsCore,
  ino: Ino,
  window: number,
  extentsMax: number,
  isFull: boolean,
): Promise<boolean> {
  const { blockSizeBytes, inlineBytesMax } = core.options;
  const from = window * blockSizeBytes;
  const to = from + blockSizeBytes;
  const { chunks, attr } = await core.meta.getChunks(ino, chunkOf(from), 1);
  const chunk = chunks[0];
  if (!chunk) return false;
  const small = attr.size <= inlineBytesMax;
  const max = small ? Math.min(extentsMax, VFS_INLINE_EXTENTS_MAX) : extentsMax;
  const extents = extentsIn(chunk.extents, from, to);
  if (extents.length <= max) return false;
  // Holes are kept, unless there are so many that the result would be fragmented again.
  const fills = runsOf(extents).length > max / 2;
  const isAllowed = (): boolean => !fills || isFull || !core.meta.credit?.isNeeded;
  if (!isAllowed()) return false;
  const pieces = await fetchExtents(core, extents);
  const spans = fills ? [withoutHoles(pieces)] : joinAdjacent(pieces);
  const rewritten = small
    ? { extents: spans.map(({ offset, data }) => inlineExtent(offset, data)), uploadedAt: 0 }
    : await storedExtents(core, spans);
  if (!isAllowed()) return false;
  await commitCopies(core, chunk, rewritten, isFull);
  return true;
}

/**
 * Moves the inline content of a chunk into blocks if it has more than `bytesMax` bytes. Otherwise
 * the row of a log would grow with each line. If `isFull`, packed content moves too, because the
 * limit of the row counts it as inline. So does any sealed piece, because each cut counts it again.
 */
export async function storeInline(
  core: VfsCore,
  ino: Ino,
  index: number,
  bytesMax: number,
  isFull: boolean,
): Promise<boolean> {
  const { chunks, attr } = await core.meta.getChunks(ino, index, 1);
  const chunk = chunks[0];
  if (!chunk || attr.size <= core.options.inlineBytesMax) return false;
  const inline = chunk.extents.filter(
    (extent) => extent.blockId.length === 0 || (isFull && isPacked(extent)),
  );
  if (totalLength(inline) <= bytesMax && !(isFull && inline.some(({ sealed }) => sealed))) return false;
  await copyExtents(core, chunk, inline, isFull);
  return true;
}

/** Moves the bytes of these extents of a chunk into new blocks. Holes stay as they are. */
export async function copyExtents(
  core: VfsCore,
  chunk: Chunk,
  extents: readonly Extent[],
  isFull = false,
): Promise<void> {
  await commitCopies(core, chunk, await storedExtents(core, await fetchExtents(core, extents)), isFull);
}

/** Stores pieces of a file, packed into as few blocks as possible. */
async function storedExtents(core: VfsCore, pieces: readonly Piece[]): Promise<Stored> {
  const runs = pieces.map(({ offset, data }) => ({ offset, data, length: data.length }));
  return await storeBlocks(core, cutIntoBlocks(runs, core.options.blockSizeBytes));
}

/** Groups of ranges without a hole between them. */
function runsOf<T extends { readonly offset: number; readonly length: number }>(ranges: readonly T[]): T[][] {
  const runs: T[][] = [];
  for (const range of ranges) {
    const last = runs.at(-1)?.at(-1);
    if (last && last.offset + last.length === range.offset) runs.at(-1)!.push(range);
    else runs.push([range]);
  }
  return runs;
}

function joinAdjacent(pieces: readonly Piece[]): Piece[] {
  return runsOf(pieces.map((piece) => ({ ...piece, length: piece.data.length }))).map((run) => ({
    offset: run[0]!.offset,
    data: concatBytes(run.map(({ data }) => data)),
  }));
}

function withoutHoles(pieces: readonly Piece[]): Piece {
  const { offset } = pieces[0]!;
  const last = pieces.at(-1)!;
  const data = new Uint8Array(last.offset + last.data.length - offset);
  for (const piece of pieces) data.set(piece.data, piece.offset - offset);
  return { offset, data };
}
