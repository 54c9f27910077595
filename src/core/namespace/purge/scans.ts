import { concatBytes } from '../../../base/bytes.ts';
import type { Extent } from '../../../gen/ringfs/v1/namespace.ts';
import { type KeyRange, numberKey, TABLE, tableRange } from '../keys.ts';
import { CHUNK } from '../rows.ts';
import type { Row, RowSource } from '../types.ts';

/** No scan stays open for long: it would keep the store from deleting its old files. */
const PAGE_ROWS = 128;

/** A row that changes meanwhile comes in one of its states. */
export async function* pagesOf(source: RowSource, range: KeyRange): AsyncIterable<readonly Row[]> {
  for (let { gte } = range; ; ) {
    const page: Row[] = [];
    for await (const row of source.scan({ ...range, gte, limit: PAGE_ROWS })) page.push(row);
    if (page.length > 0) yield page;
    if (page.length < PAGE_ROWS) return;
    gte = concatBytes([page.at(-1)![0], Uint8Array.of(0)]);
  }
}

/** The rows of one inode in a table. */
export async function* rowsOfInode(source: RowSource, table: number, ino: number): AsyncIterable<Row> {
  const range = { gte: numberKey(table, ino), lt: numberKey(table, ino + 1) };
  for await (const page of pagesOf(source, range)) yield* page;
}

/** The extents of a chunk row that lie in blocks. */
export const extentsInBlocks = (chunk: Uint8Array): Extent[] =>
  CHUNK.decode(chunk).extents.filter(({ blockId }) => blockId.length > 0);

/** All chunks. The past comes last, so a chunk that is replaced meanwhile is not missed. */
export async function* allChunks(source: RowSource): AsyncIterable<readonly Row[]> {
  for (const table of [TABLE.chunk, TABLE.pastChunk]) yield* pagesOf(source, tableRange(table));
}

/** Bytes of a block. */
export type Piece = Pick<Extent, 'blockOffset' | 'length'>;

/** The same bytes in order, without pieces that touch each other. */
export function unionOf(pieces: readonly Piece[]): Piece[] {
  const union: { blockOffset: number; length: number }[] = [];
  for (const { blockOffset, length } of pieces.toSorted((a, b) => a.blockOffset - b.blockOffset)) {
    const last = union.at(-1);
    if (last === undefined || last.blockOffset + last.length < blockOffset) {
      union.push({ blockOffset, length });
    } else last.length = Math.max(last.length, blockOffset + length - last.blockOffset);
  }
  return union;
}

export const isWhole = (pieces: readonly Piece[], blockLength: number): boolean =>
  unionOf(pieces)[0]?.length === blockLength;
