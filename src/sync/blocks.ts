import { getOrInsert } from '../base/get-or-insert.ts';
import { versionOf } from '../client/files/file-info.ts';
import type { OpenFile } from '../client/files/open-file.ts';
import { BLOCK_PARTS_MAX, PIECE_BYTES_MIN } from './limits.ts';

/** `length` bytes at `offset` of a file are those at `blockOffset` of a block. Its id is base64. */
export type BlockPart = readonly [offset: number, length: number, block: string, blockOffset: number];

/** `length` bytes at `offset` of the new file are those at `from` of the old one. */
export interface SharedRange {
  readonly offset: number;
  readonly length: number;
  readonly from: number;
}

/**
 * Where a version of a file has its content, in the order of the file. Short extents are left out.
 * Undefined if the file has another version.
 */
export async function blockPartsOf(file: OpenFile, version: string): Promise<BlockPart[] | undefined> {
  const parts: BlockPart[] = [];
  for await (const { extents } of file.chunks(await file.attributes())) {
    for (const { offset, length, blockId, blockOffset, packable } of extents) {
      if (length < PIECE_BYTES_MIN || blockId.length === 0 || packable === true) continue;
      parts.push([offset, length, Buffer.from(blockId).toString('base64'), blockOffset]);
    }
    if (parts.length >= BLOCK_PARTS_MAX) break;
  }
  // A version never comes back. So the file has had it all the time.
  return versionOf(await file.attributes()) === version ? parts.slice(0, BLOCK_PARTS_MAX) : undefined;
}

/** The ranges that two versions have in the same blocks, in the order of the new version. */
export function sharedRanges(old: readonly BlockPart[], now: readonly BlockPart[]): SharedRange[] {
  // A block that repeats, as one of zeros does, is found at its first place.
  const byBlock = new Map<string, Map<number, BlockPart>>();
  for (const part of old) {
    const parts = getOrInsert(byBlock, part[2], () => new Map<number, BlockPart>());
    if (part[1] > (parts.get(part[3])?.[1] ?? 0)) parts.set(part[3], part);
  }
  const ranges: SharedRange[] = [];
  for (const [offset, length, block, blockOffset] of now) {
    let at = blockOffset;
    const candidates = [...(byBlock.get(block)?.values() ?? [])].sort((a, b) => a[3] - b[3]);
    for (const [oldOffset, oldLength, , oldStart] of candidates) {
      const start = Math.max(at, oldStart);
      const end = Math.min(blockOffset + length, oldStart + oldLength);
      if (start >= end) continue;
      const from = oldOffset + start - oldStart;
      append(ranges, { offset: offset + start - blockOffset, length: end - start, from });
      at = end;
    }
  }
  return ranges;
}

function append(ranges: SharedRange[], next: SharedRange): void {
  const last = ranges.at(-1);
  if (last && last.offset + last.length === next.offset && last.from + last.length === next.from) {
    ranges[ranges.length - 1] = { ...last, length: last.length + next.length };
  } else ranges.push(next);
}
