import { assert } from '../../base/assert.ts';
import {
  BLOCK_ID_BYTES,
  BLOCK_SIZE_BYTES_MAX,
  CHUNK_SIZE_BYTES,
  FILE_SIZE_BYTES_MAX,
  INLINE_BYTES_MAX,
  SEAL_BYTES,
} from '../../base/limits.ts';
import { isDirectory, isRegular } from '../../base/posix.ts';
import type { Attr, ByteRange, Extent, Reservation, SentExtents } from '../../gen/ringfs/v1/namespace.ts';
import { applyBlockDelta } from './blocks.ts';
import { chunksBetween, forgetChunk, noteChunk } from './chunk-index.ts';
import { type CommitContext, fail, nextVersion } from './context.ts';
import { addToCounters } from './counters.ts';
import {
  chunkOf,
  ExtentDelta,
  endOf,
  extentsIn,
  inlineLength,
  overwrite,
  punch,
  splitAtChunks,
  storedLength,
} from './extents.ts';
import { CLUSTER_KEY, chunkKey } from './keys.ts';
import { extentsPerChunkMax, levelOf } from './level.ts';
import { EXTENTS_PER_CHUNK_MAX, INLINE_BYTES_PER_CHUNK_MAX } from './limits.ts';
import {
  bytesWithin,
  lengthOf,
  outside,
  reservation,
  wholePages,
  withoutHole,
  withRange,
} from './reservations.ts';
import { CHUNK, CLUSTER } from './rows.ts';
import type { Rows } from './types.ts';

/**
 * Content of regular files: chunk rows, and the reference counts and counters that depend on them.
 */

interface ChunkEdit {
  readonly index: number;
  readonly edit: (extents: readonly Extent[], delta: ExtentDelta) => readonly Extent[];
}

/** The fields of an inode that follow from a change of its extents. */
type Allocation = Pick<Attr, 'allocatedBytes' | 'reserved'>;

export function checkRegular(attr: Attr): void {
  if (isDirectory(attr)) fail('EISDIR');
  if (!isRegular(attr)) fail('EINVAL', 'not a regular file');
}

/**
 * Validates extents of a request, and converts them to the stored form at their place in the file.
 * Extents must be sorted, disjoint and within their blocks.
 */
export function placedExtents(extents: readonly Extent[], place: Omit<SentExtents, 'op'>): Extent[] {
  const { base } = place;
  const out: Extent[] = [];
  let end = 0;
  for (const extent of extents) {
    if (extent.offset < end) fail('EINVAL', 'extents are sorted and disjoint');
    if (extent.length < 1) fail('EINVAL', 'empty extent');
    const wrong = sealProblem(extent);
    if (wrong !== undefined) fail('EINVAL', wrong);
    const lengthMax = INLINE_BYTES_MAX + (extent.sealed ? SEAL_BYTES : 0);
    if (inlineLength(extent) > lengthMax) fail('EINVAL', 'too long to be inline');
    end = endOf(extent);
    if (base + end > FILE_SIZE_BYTES_MAX) fail('EFBIG');
    out.push(extent.blockId.length === 0 ? checkedInline(extent, base) : checkedBlock(extent, base));
  }
  return place.end === undefined ? out : extentsIn(out, 0, place.end);
}

/** Undefined if the extent is not sealed, or is sealed as FORMAT.md says. */
export function sealProblem({ sealed, length, blockId, packable }: Extent): string | undefined {
  if (sealed === undefined) return undefined;
  if (sealed.skip + length + SEAL_BYTES > sealed.length) return 'beyond the end of its piece';
  return blockId.length > 0 && packable !== true ? 'sealed in a block that is no pack' : undefined;
}

function checkedInline(extent: Extent, base: number): Extent {
  const { offset, length, blockId, blockOffset, blockLength, packable } = extent;
  if (extent.inline.length !== storedLength(extent)) fail('EINVAL', 'inline bytes are as long as the extent');
  if (blockOffset !== 0 || blockLength !== 0) fail('EINVAL', 'inline and in a block');
  // A copy, because a view would keep the memory of the whole command.
  return {
    offset: base + offset,
    length,
    blockId,
    blockOffset,
    blockLength,
    inline: extent.inline.slice(),
    packable,
    sealed: extent.sealed,
  };
}

function checkedBlock(extent: Extent, base: number): Extent {
  const { offset, length, blockOffset, blockLength, inline } = extent;
  if (extent.blockId.length !== BLOCK_ID_BYTES) fail('EINVAL', 'not a block id');
  if (blockLength > BLOCK_SIZE_BYTES_MAX) fail('EINVAL', 'block too long');
  if (blockOffset + storedLength(extent) > blockLength) fail('EINVAL', 'beyond the end of the block');
  if (inline.length !== 0) fail('EINVAL', 'inline and in a block');
  return {
    offset: base + offset,
    length,
    blockId: extent.blockId.slice(),
    blockOffset,
    blockLength,
    inline,
    packable: extent.packable,
    sealed: extent.sealed,
  };
}

/**
 * Writes the extents of the running operation over the old content. Returns them as they are
 * stored, and the new allocation of the inode.
 */
export function writeContent(
  ctx: CommitContext,
  file: Attr,
  place: Omit<SentExtents, 'op'>,
): { readonly extents: readonly Extent[]; readonly allocation: Allocation } {
  const extents = placedExtents(ctx.sent, place);
  if (extents.length > 0) record(ctx, file, 0, 0, extents, { op: ctx.made.length, ...place });
  const edits = splitAtChunks(extents).map((chunk) => ({
    index: chunk.index,
    edit: (list: readonly Extent[], delta: ExtentDelta) => overwrite(list, chunk.extents, delta),
  }));
  return { extents, allocation: editChunks(ctx.rows, ctx.index, file, edits) };
}

/**
 * Replaces the content of [from, to) by `extents`, which lie within it and come from a file. The
 * rest of the range becomes a hole. Reserved ranges stay.
 */
export function replaceContent(
  ctx: CommitContext,
  file: Attr,
  from: number,
  to: number,
  extents: Extent[] = [],
  sent?: SentExtents,
): Allocation {
  const { rows, index } = ctx;
  record(ctx, file, from, to, extents, sent);
  const pieces = new Map(splitAtChunks(extents).map((chunk) => [chunk.index, chunk.extents]));
  const chunks = new Set(chunksHeld(rows, file.ino, from, Math.min(to, file.size)));
  for (const chunk of pieces.keys()) chunks.add(chunk);
  const edits = [...chunks].map((chunk) => ({
    index: chunk,
    edit: (list: readonly Extent[], delta: ExtentDelta) => {
      const cleared = punch(list, from, to, delta);
      const fresh = pieces.get(chunk);
      return fresh === undefined ? cleared : overwrite(cleared, fresh, delta);
    },
  }));
  return editChunks(rows, index, file, edits);
}

/** Makes `extents` all content of a file. As after O_TRUNC, nothing stays reserved. */
export function replaceAllContent(
  ctx: CommitContext,
  file: Attr,
  extents: Extent[],
  sent?: SentExtents,
): Allocation {
  const last = extents.at(-1);
  const end = Math.max(file.size, last === undefined ? 0 : endOf(last));
  return replaceContent(ctx, { ...file, reserved: undefined }, 0, end, extents, sent);
}

function record(
  ctx: CommitContext,
  file: Attr,
  holeFrom: number,
  holeTo: number,
  extents: Extent[],
  sent: SentExtents | undefined,
): void {
  let replacedUpTo = holeFrom === 0 ? holeTo : 0;
  for (const extent of extents) if (extent.offset === replacedUpTo) replacedUpTo = endOf(extent);
  const replacesAll = replacedUpTo >= file.size;
  const version = nextVersion(file);
  ctx.edits.content.push({
    ino: file.ino,
    version,
    replacesAll,
    holeFrom,
    holeTo,
    extents,
    leftOut: false,
    sent,
  });
}

/** Makes [from, to) a hole that is not reserved. The range may reach beyond the size. */
export function punchContent(ctx: CommitContext, file: Attr, from: number, to: number): Allocation {
  const end = Math.min(to, file.size);
  const { allocatedBytes, reserved } = from < end ? replaceContent(ctx, file, from, end) : file;
  return { allocatedBytes, reserved: withoutHole(reserved, { from, to }) };
}

/** The reservation of a file with one more range. It reads the chunks of the new parts. */
export function reserveContent(rows: Rows, file: Attr, range: ByteRange): Reservation | undefined {
  const { ranges: before = [], bytes = 0 } = file.reserved ?? {};
  const ranges = withRange(before, wholePages(range, file.size));
  const added = outside(ranges, before);
  const end = file.allocatedBytes === 0 ? 0 : file.size;
  const chunks = new Set(
    added.flatMap(({ from, to }) => chunksHeld(rows, file.ino, from, Math.min(to, end))),
  );
  const holes = lengthOf(added) - bytesWithin(extentsOf(rows, file.ino, [...chunks]), added);
  return holes === 0 ? file.reserved : reservation(ranges, bytes + holes);
}

/** Up to `limit` chunks that may have extents in [from, to), in order. */
export function chunksHeld(rows: Rows, ino: number, from: number, to: number, limit?: number): number[] {
  return from >= to ? [] : chunksBetween(rows, ino, chunkOf(from), chunkOf(to - 1), limit);
}

/** All extents of the given chunks, in order. */
export function extentsOf(rows: Rows, ino: number, chunks: readonly number[]): Extent[] {
  rows.require(chunks.map((chunk) => chunkKey(ino, chunk)));
  return chunks.flatMap((chunk) => rows.read(chunkKey(ino, chunk), CHUNK)?.extents ?? []);
}

/** What a command may still delete. The last row may have more extents than are left. */
export interface DropBudget {
  chunks: number;
  extents: number;
}

export const isSpent = ({ chunks, extents }: DropBudget): boolean => chunks <= 0 || extents <= 0;

/** Chunk rows that are loaded together. Long ones may spend the budget, and have 700 KB each. */
const DROP_LOAD_ROWS = 16;

/**
 * Deletes the first chunk rows of a file, and takes them from `budget`. The rows that are left have
 * `allocatedBytes`.
 */
export function dropChunks(
  rows: Rows,
  index: number,
  file: Attr,
  budget: DropBudget,
): { hasMore: boolean; allocatedBytes: number } {
  const { ino, size } = file;
  if (size === 0) return { hasMore: false, allocatedBytes: file.allocatedBytes };
  // Two more than the budget: one to see whether rows are left, one because chunk 0 is listed even
  // if it does not exist.
  const chunks = chunksBetween(rows, ino, 0, chunkOf(size - 1), budget.chunks + 2);
  const keys = chunks.map((chunk) => chunkKey(ino, chunk));
  const edits: ChunkEdit[] = [];
  let hasMore = false;
  for (const [at, chunk] of chunks.entries()) {
    if (at % DROP_LOAD_ROWS === 0) rows.require(keys.slice(at, at + DROP_LOAD_ROWS));
    const row = rows.read(keys[at]!, CHUNK);
    if (row === undefined) continue;
    hasMore = isSpent(budget);
    if (hasMore) break;
    budget.chunks--;
    budget.extents -= row.extents.length;
    const from = chunk * CHUNK_SIZE_BYTES;
    edits.push({ index: chunk, edit: (list, delta) => punch(list, from, from + CHUNK_SIZE_BYTES, delta) });
  }
  return { hasMore, allocatedBytes: editChunks(rows, index, file, edits).allocatedBytes };
}

/** Changed chunk rows get the version that the inode is about to get. */
function editChunks(rows: Rows, index: number, file: Attr, edits: readonly ChunkEdit[]): Allocation {
  const { ino, reserved } = file;
  let filledBytes = 0;
  const version = nextVersion(file);
  const delta = new ExtentDelta();
  rows.require(edits.map((edit) => chunkKey(ino, edit.index)));
  for (const { index: chunk, edit } of edits) {
    const key = chunkKey(ino, chunk);
    const row = rows.read(key, CHUNK);
    const before = row?.extents ?? [];
    const inlineBefore = delta.inlineBytes;
    const after = edit(before, delta);
    if (after === before) continue;
    if (reserved) filledBytes += bytesWithin(after, reserved.ranges) - bytesWithin(before, reserved.ranges);
    if (after.length > 0) {
      if (after.length > before.length) checkExtentCount(rows, after);
      if (delta.inlineBytes > inlineBefore) checkInlineBytes(after);
      if (row === undefined) noteChunk(rows, index, ino, chunk);
      rows.write(key, CHUNK, { ino, index: chunk, version, extents: after as Extent[] });
    } else {
      assert(row !== undefined, 'only a row that exists can become empty');
      forgetChunk(rows, index, ino, chunk);
      rows.del(key);
    }
  }
  const blockBytes = applyBlockDelta(rows, index, ino, delta);
  addToCounters(rows, index, { allocatedBytes: delta.allocatedBytes, blockBytes });
  return {
    allocatedBytes: file.allocatedBytes + delta.allocatedBytes,
    reserved: reserved && reservation(reserved.ranges, reserved.bytes - filledBytes),
  };
}

/** Only for a row that has grown. A row above a limit may stay or shrink. */
function checkExtentCount(rows: Rows, { length }: readonly Extent[]): void {
  if (length <= EXTENTS_PER_CHUNK_MAX) return;
  if (length > extentsPerChunkMax(levelOf(rows.read(CLUSTER_KEY, CLUSTER)))) {
    fail('E2BIG', 'too many extents in one chunk');
  }
}

function checkInlineBytes(extents: readonly Extent[]): void {
  let sum = 0;
  for (const extent of extents) sum += inlineLength(extent);
  if (sum > INLINE_BYTES_PER_CHUNK_MAX) fail('E2BIG', 'too much inline data in one chunk');
}
