import { concatBytes, equalBytes, toHex } from '../../base/bytes.ts';
import type { BlockId } from '../../base/ids.ts';
import type { Extent } from '../../gen/ringfs/v1/namespace.ts';
import type { ReclaimRow } from '../../gen/ringfs/v1/rows.ts';
import { isPacked } from './extents.ts';
import {
  blockIdOfCondemnedKey,
  blockIdOfKey,
  blockKey,
  chunkKey,
  condemnedKey,
  numberOfKey,
  RECLAIM_KEY,
  sparsePackKey,
  TABLE,
  tableRange,
} from './keys.ts';
import { BLOCK, CHUNK, CONDEMNED, RECLAIM, SPARSE_PACK } from './rows.ts';
import type { RowSource } from './types.ts';

/** Reads for garbage collection. */

export interface Condemned {
  readonly blockId: Uint8Array;
  readonly condemnedAt: number;
  readonly length: number;
  /** 0: not marked. */
  readonly markedAt: number;
}

/** Condemned blocks after `after`, in the order of their condemnation. */
export async function listCondemned(
  source: RowSource,
  after: Condemned | undefined,
  limit: number,
): Promise<Condemned[]> {
  const out: Condemned[] = [];
  const { gte: first, lt } = tableRange(TABLE.condemned);
  const gte =
    after === undefined
      ? first
      : concatBytes([condemnedKey(after.condemnedAt, after.blockId), Uint8Array.of(0)]);
  for await (const [key, value] of source.scan({ gte, lt, limit })) {
    const { length, markedAt = 0 } = CONDEMNED.decode(value);
    const blockId = blockIdOfCondemnedKey(key).slice();
    out.push({ blockId, condemnedAt: numberOfKey(key), length, markedAt });
  }
  return out;
}

/** The floor and the totals of garbage collection. */
export async function readReclaim(source: RowSource): Promise<ReclaimRow> {
  const bytes = await source.get(RECLAIM_KEY);
  return bytes === undefined
    ? { floor: 0, droppedBlocks: 0, droppedBytes: 0, version: 0 }
    : RECLAIM.decode(bytes);
}

/** For each id: whether the block has no row. Condemned blocks have one. */
export async function unknownBlocks(source: RowSource, ids: readonly Uint8Array[]): Promise<boolean[]> {
  const rows = await source.getMany(ids.map(blockKey));
  return rows.map((row) => row === undefined);
}

/** For each extent: how many extents of all files refer to its block. 0 for inline content. */
export async function referenceCounts(source: RowSource, extents: readonly Extent[]): Promise<number[]> {
  const inBlocks = extents.filter(({ blockId }) => blockId.length > 0);
  const rows = await source.getMany(inBlocks.map(({ blockId }) => blockKey(blockId)));
  const counts = new Map(rows.map((row, at) => [inBlocks[at], row && BLOCK.decode(row).refs]));
  return extents.map((extent) => counts.get(extent) ?? 0);
}

/** The result of `referenceCounts` for these extents, by block. */
export function countsByBlock(extents: readonly Extent[], counts: readonly number[]): Map<BlockId, number> {
  return new Map(extents.map(({ blockId }, at) => [toHex(blockId) as BlockId, counts[at] ?? 0]));
}

/**
 * The subset of `blocks` that are marked and still condemned at the same index. Each comes with the
 * index of its mark.
 */
export async function markedAmong(source: RowSource, blocks: readonly Condemned[]): Promise<Condemned[]> {
  const rows = await source.getMany(blocks.map((b) => condemnedKey(b.condemnedAt, b.blockId)));
  return blocks.flatMap((block, i) => {
    const row = rows[i];
    const markedAt = row === undefined ? 0 : (CONDEMNED.decode(row).markedAt ?? 0);
    return markedAt === 0 ? [] : [{ ...block, markedAt }];
  });
}

export interface LiveBlock {
  readonly blockId: Uint8Array;
  readonly length: number;
}

/**
 * Reads `limit` block rows after `after`. Returns the blocks that files refer to, and the id of the
 * last row read. `last` is undefined if there was no row.
 */
export async function listLiveBlocks(
  source: RowSource,
  after: Uint8Array | undefined,
  limit: number,
): Promise<{ readonly live: LiveBlock[]; readonly last: Uint8Array | undefined }> {
  const live: LiveBlock[] = [];
  let last: Uint8Array | undefined;
  const { gte: first, lt } = tableRange(TABLE.block);
  const gte = after === undefined ? first : concatBytes([blockKey(after), Uint8Array.of(0)]);
  for await (const [key, value] of source.scan({ gte, lt, limit })) {
    const { refs, length } = BLOCK.decode(value);
    last = blockIdOfKey(key).slice();
    if (refs > 0) live.push({ blockId: last, length });
  }
  return { live, last };
}

/** Sparse packs with identifiers above `after`, each with the index at which its use changed. */
export async function listSparsePacks(
  source: RowSource,
  after: Uint8Array,
  limit: number,
): Promise<{ readonly blockId: Uint8Array; readonly version: number }[]> {
  const out = [];
  const gte = concatBytes([sparsePackKey(after), Uint8Array.of(0)]);
  for await (const [key, value] of source.scan({ ...tableRange(TABLE.sparsePack), gte, limit })) {
    out.push({ blockId: blockIdOfKey(key).slice(), version: SPARSE_PACK.decode(value).version });
  }
  return out;
}

/** A file, and those of its extents that lie in one pack. */
export interface PackedFile {
  readonly ino: number;
  readonly extents: readonly Extent[];
}

/**
 * The files that use a pack, in the order in which they were written. None if a snapshot holds the
 * pack, because moving them would free nothing.
 */
export async function filesOfPack(source: RowSource, blockId: Uint8Array): Promise<PackedFile[]> {
  const row = await source.get(blockKey(blockId));
  const { pack, holds } = row === undefined ? {} : BLOCK.decode(row);
  const inos = holds === undefined ? (pack?.inos ?? []) : [];
  const chunks = await source.getMany(inos.map((ino) => chunkKey(ino, 0)));
  return chunks.flatMap((bytes) => {
    if (bytes === undefined) return [];
    const chunk = CHUNK.decode(bytes);
    const extents = chunk.extents.filter((extent) => isPacked(extent) && equalBytes(extent.blockId, blockId));
    return extents.length === 0 ? [] : [{ ino: chunk.ino, extents }];
  });
}
