import { concatBytes } from '../../base/bytes.ts';
import type { Ino } from '../../base/ids.ts';
import { cutIntoBlocks } from '../../content/block-cutter.ts';
import { type Stored, storeBlocks } from '../../content/block-upload.ts';
import { fetchExtents, inlineExtent, type Piece } from '../../content/extents.ts';
import { chunkOf, extentsIn } from '../../core/namespace/extents.ts';
import type { Chunk, Extent } from '../../gen/ringfs/v1/namespace.ts';
import type { VfsCore } from './core.ts';
import { VFS_INLINE_EXTENTS_MAX } from './limits.ts';
import { writeExtents } from './op.ts';

/**
 * These functions keep the content and change only how it is stored. The commit takes effect only
 * if the chunk has not changed since it was read, so no concurrent write is lost. They throw
 * PreconditionFailed otherwise. They return false if there was nothing to do.
 */

/**
 * Rewrites a window of a file as one block if it has more than `extentsMax` extents. The content of
 * a small file stays inline.
 */
export async function joinWindow(
  core: VfsCore,
  ino: Ino,
  window: number,
  extentsMax: number,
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
  const spans = joinPieces(await fetchExtents(core, extents), max);
  const rewritten = small
    ? { extents: spans.map(({ offset, data }) => inlineExtent(offset, data)), uploadedAt: 0 }
    : await storedExtents(core, spans);
  await rewrite(core, chunk, rewritten);
  return true;
}

/**
 * Moves the inline content of a chunk into blocks if it has more than `bytesMax` bytes. Otherwise
 * the row of a log would grow with each line.
 */
export async function storeInline(
  core: VfsCore,
  ino: Ino,
  index: number,
  bytesMax: number,
): Promise<boolean> {
  const { chunks, attr } = await core.meta.getChunks(ino, index, 1);
  const chunk = chunks[0];
  if (!chunk || attr.size <= core.options.inlineBytesMax) return false;
  const inline = chunk.extents.filter((extent) => extent.blockId.length === 0);
  if (inline.reduce((sum, extent) => sum + extent.length, 0) <= bytesMax) return false;
  const pieces = inline.map((extent) => ({ offset: extent.offset, data: extent.inline }));
  await rewrite(core, chunk, await storedExtents(core, pieces));
  return true;
}

/** Moves the bytes of these extents of a chunk into new blocks. Holes stay as they are. */
export async function copyExtents(core: VfsCore, chunk: Chunk, extents: readonly Extent[]): Promise<void> {
  await rewrite(core, chunk, await storedExtents(core, await fetchExtents(core, extents)));
}

/** Stores pieces of a file, packed into as few blocks as possible. */
async function storedExtents(core: VfsCore, pieces: readonly Piece[]): Promise<Stored> {
  const runs = pieces.map(({ offset, data }) => ({ offset, data, length: data.length }));
  return await storeBlocks(core, cutIntoBlocks(runs, core.options.blockSizeBytes));
}

async function rewrite(core: VfsCore, chunk: Chunk, { extents, uploadedAt }: Stored): Promise<void> {
  const { ino, index, version } = chunk;
  const op = writeExtents({ ino, extents, clearSuidSgid: false, keepSize: true, keepTimes: true });
  await core.commit([op], {
    uploadedAt,
    preconditions: [{ body: { $case: 'chunk', value: { ino, index, version } } }],
  });
}

/**
 * Joins adjacent pieces into spans. Holes are kept, unless there are so many that the result would
 * be fragmented again. Then they are filled with zeros.
 */
function joinPieces(pieces: readonly Piece[], max: number): Piece[] {
  const spans: Piece[][] = [];
  for (const piece of pieces) {
    const last = spans.at(-1)?.at(-1);
    if (last && last.offset + last.data.length === piece.offset) spans.at(-1)!.push(piece);
    else spans.push([piece]);
  }
  if (spans.length <= max / 2) {
    return spans.map((span) => ({ offset: span[0]!.offset, data: concatBytes(span.map((p) => p.data)) }));
  }
  const start = pieces[0]!.offset;
  const last = pieces.at(-1)!;
  const data = new Uint8Array(last.offset + last.data.length - start);
  for (const piece of pieces) data.set(piece.data, piece.offset - start);
  return [{ offset: start, data }];
}
