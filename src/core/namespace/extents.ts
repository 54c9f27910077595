import { firstIndexWhere } from '../../base/bisect.ts';
import { equalBytes, toBinary } from '../../base/bytes.ts';
import { CHUNK_SIZE_BYTES, INLINE_BYTES_MAX, SEAL_BYTES } from '../../base/limits.ts';
import type { Extent } from '../../gen/ringfs/v1/namespace.ts';
import { joinInline } from './inline-bytes.ts';

/**
 * Operations on sorted, disjoint lists of extents. Lists are never changed in place, and extents
 * are shared between lists.
 */

/** The effect of a change of extents on one block. */
export interface BlockDelta {
  readonly id: Uint8Array;
  readonly length: number;
  refs: number;
  /** Bytes of packable extents. */
  packedBytes: number;
  /** A packable extent lies beyond the first chunk of the file. */
  packedFar: boolean;
}

/** Hears of the extents that a change takes out of a list, and of those that it puts in. */
export interface ExtentCounter {
  add(extent: Extent): void;
  remove(extent: Extent): void;
}

/** The effect of a change of extents on reference counts and on allocated bytes. */
export class ExtentDelta implements ExtentCounter {
  /**
   * In the order of first mention. This depends only on the lists, so it is equal on all replicas.
   */
  readonly blocks = new Map<string, BlockDelta>();
  allocatedBytes = 0;
  inlineBytes = 0;
  /** True if two extents disagree about the length of a block. */
  conflict = false;

  add(extent: Extent): void {
    this.#count(extent, 1);
  }

  remove(extent: Extent): void {
    this.#count(extent, -1);
  }

  #count(extent: Extent, sign: 1 | -1): void {
    this.allocatedBytes += sign * extent.length;
    this.inlineBytes += sign * inlineLength(extent);
    if (extent.blockId.length === 0) return;
    const key = toBinary(extent.blockId);
    let block = this.blocks.get(key);
    if (block === undefined) {
      block = { id: extent.blockId, length: extent.blockLength, refs: 0, packedBytes: 0, packedFar: false };
      this.blocks.set(key, block);
    }
    block.refs += sign;
    if (block.length !== extent.blockLength) this.conflict = true;
    if (extent.packable !== true) return;
    block.packedBytes += sign * storedLength(extent);
    block.packedFar ||= extent.offset >= CHUNK_SIZE_BYTES;
  }
}

/** Whether the bytes lie in a pack. */
export const isPacked = (extent: Extent): boolean => extent.packable === true && extent.blockId.length > 0;

/** Bytes that the extent takes inline or in its block. A sealed one keeps its whole piece. */
export const storedLength = ({ sealed, length }: Pick<Extent, 'sealed' | 'length'>): number =>
  sealed?.length ?? length;

/** The bytes of its block that an extent keeps. */
export const storedRange = (extent: Extent): Pick<Extent, 'blockOffset' | 'length'> => ({
  blockOffset: extent.blockOffset,
  length: storedLength(extent),
});

/** Whether the extent keeps a sealed piece that has further content. */
export const isCutPiece = ({ sealed, length }: Extent): boolean =>
  sealed !== undefined && length + SEAL_BYTES < sealed.length;

/** Bytes that count against the limits of inline content. Packable extents count in both forms. */
export const inlineLength = (extent: Extent): number =>
  extent.packable === true ? storedLength(extent) : extent.inline.length;

/** Memory of a decoded extent, in bytes. */
const EXTENT_BYTES = 200;

/** Memory, in extents. Inline content counts as the extents that would fit there. */
export const weightOfExtent = ({ inline }: Extent): number => 1 + Math.floor(inline.length / EXTENT_BYTES);

export function weightOfExtents(extents: readonly Extent[]): number {
  let weight = 1;
  for (const extent of extents) weight += weightOfExtent(extent);
  return weight;
}

export const endOf = (extent: Extent): number => extent.offset + extent.length;

export const isSameExtent = (a: Extent, b: Extent): boolean =>
  a.offset === b.offset &&
  a.length === b.length &&
  a.blockOffset === b.blockOffset &&
  a.sealed?.skip === b.sealed?.skip &&
  a.sealed?.length === b.sealed?.length &&
  equalBytes(a.blockId, b.blockId) &&
  equalBytes(a.inline, b.inline);

/** The first byte of a chunk. */
export const chunkStart = (chunk: number): number => chunk * CHUNK_SIZE_BYTES;

export const chunkOf = (offset: number): number => Math.floor(offset / CHUNK_SIZE_BYTES);

/** The part of `extent` in [from, to), which must lie within it. */
export function sliceExtent(extent: Extent, from: number, to: number): Extent {
  if (from === extent.offset && to === endOf(extent)) return extent;
  const skip = from - extent.offset;
  const length = to - from;
  const { sealed } = extent;
  if (sealed) return { ...extent, offset: from, length, sealed: { ...sealed, skip: sealed.skip + skip } };
  if (extent.blockId.length === 0) {
    return { ...extent, offset: from, length, inline: extent.inline.slice(skip, skip + length) };
  }
  return { ...extent, offset: from, length, blockOffset: extent.blockOffset + skip };
}

/**
 * Merges two extents. Undefined if `b` does not continue `a` in the file and in the block. Inline
 * extents are merged only if the result is small enough to be inline. Packable and sealed ones
 * never are.
 */
export function mergeExtents(a: Extent, b: Extent): Extent | undefined {
  if (endOf(a) !== b.offset || a.blockId.length !== b.blockId.length) return undefined;
  if (a.packable === true || b.packable === true || a.sealed || b.sealed) return undefined;
  const length = a.length + b.length;
  if (a.blockId.length === 0) {
    if (length > INLINE_BYTES_MAX) return undefined;
    return { ...a, length, inline: joinInline(a.inline, b.inline) };
  }
  if (a.blockOffset + a.length !== b.blockOffset || !equalBytes(a.blockId, b.blockId)) return undefined;
  return { ...a, length };
}

/** Splits `extents` at chunk boundaries and groups the pieces by chunk, in order. */
export function splitAtChunks(extents: readonly Extent[]): { index: number; extents: Extent[] }[] {
  const chunks: { index: number; extents: Extent[] }[] = [];
  for (const extent of extents) {
    for (let from = extent.offset; from < endOf(extent); ) {
      const index = chunkOf(from);
      const to = Math.min(endOf(extent), (index + 1) * CHUNK_SIZE_BYTES);
      const last = chunks.at(-1);
      const piece = sliceExtent(extent, from, to);
      if (last?.index === index) last.extents.push(piece);
      else chunks.push({ index, extents: [piece] });
      from = to;
    }
  }
  return chunks;
}

/** Returns `list` with `pieces` written over it. All must be in the same chunk. */
export function overwrite(
  list: readonly Extent[],
  pieces: readonly Extent[],
  delta: ExtentCounter,
): readonly Extent[] {
  // The list is copied only up to the next neighbour, so that no piece moves the rest of it.
  const out: Extent[] = [];
  let next = 0;
  for (const piece of pieces) {
    const to = endOf(piece);
    if (out.length === 0 || out.at(-1)!.offset < to) {
      const end = Math.min(list.length, firstIndexWhere(list, ({ offset }) => offset >= to) + 1);
      while (next < end) out.push(list[next++]!);
    }
    replaceRange(out, piece.offset, to, piece, delta);
  }
  while (next < list.length) out.push(list[next++]!);
  return out;
}

/** Returns `list` with a hole in [from, to). It is the same list if the range was empty. */
export function punch(
  list: readonly Extent[],
  from: number,
  to: number,
  delta: ExtentCounter,
): readonly Extent[] {
  const first = firstEndingAfter(list, from);
  if (first === list.length || list[first]!.offset >= to) return list;
  const out = list.slice();
  replaceRange(out, from, to, undefined, delta);
  return out;
}

/** The parts of `list` that lie in [from, to). */
export function extentsIn(list: readonly Extent[], from: number, to: number): Extent[] {
  const out: Extent[] = [];
  for (let at = firstEndingAfter(list, from); at < list.length && list[at]!.offset < to; at++) {
    const extent = list[at]!;
    out.push(sliceExtent(extent, Math.max(from, extent.offset), Math.min(to, endOf(extent))));
  }
  return out;
}

/** Index of the first extent that ends after `offset`. The length of the list if there is none. */
function firstEndingAfter(list: readonly Extent[], offset: number): number {
  return firstIndexWhere(list, (extent) => endOf(extent) > offset);
}

/**
 * Changes `list` in place. Replaces the content of [from, to) by `piece`, then merges neighbours.
 */
function replaceRange(
  list: Extent[],
  from: number,
  to: number,
  piece: Extent | undefined,
  delta: ExtentCounter,
): void {
  const first = firstEndingAfter(list, from);
  let last = first;
  while (last < list.length && list[last]!.offset < to) last++;
  // One neighbour on each side is included, because it may merge with the piece.
  const start = Math.max(0, first - 1);
  const end = Math.min(list.length, last + 1);
  const before: Extent[] = list.slice(start, first);
  if (first < last && list[first]!.offset < from) {
    before.push(sliceExtent(list[first]!, list[first]!.offset, from));
  }
  if (piece !== undefined) before.push(piece);
  if (first < last && endOf(list[last - 1]!) > to) {
    before.push(sliceExtent(list[last - 1]!, to, endOf(list[last - 1]!)));
  }
  before.push(...list.slice(last, end));

  const after: Extent[] = [];
  for (const extent of before) {
    const previous = after.at(-1);
    const merged = previous === undefined ? undefined : mergeExtents(previous, extent);
    if (merged === undefined) after.push(extent);
    else after[after.length - 1] = merged;
  }
  for (let i = start; i < end; i++) delta.remove(list[i]!);
  for (const extent of after) delta.add(extent);
  list.splice(start, end - start, ...after);
}
