import { BLOCK_ID_BYTES, MIB } from '../../base/limits.ts';
import { holdsByBlock } from '../../core/namespace/check/content.ts';
import { type Scratch, TAG, tagRange } from '../../core/namespace/check/scratch.ts';
import { fold, join, taggedRows } from '../../core/namespace/check/streams.ts';
import { type KeyRange, readU32 } from '../../core/namespace/keys.ts';
import type { ReferencedBlock } from './census.ts';

/** Blocks that are checked at a time, and their bytes if they are read. */
const PAGE_BLOCKS = 4096;
const PAGE_BYTES = 512 * MIB;

/**
 * The blocks of files and snapshots whose ids begin with a byte in [from, below), in order.
 * `sorted` has the output of checkNamespace().
 */
export async function* referenced(
  sorted: Scratch,
  from: number,
  below: number,
): AsyncIterableIterator<ReferencedBlock> {
  const rangeOf = (tag: number): KeyRange => ({
    gte: Uint8Array.of(tag, from),
    lt: below === 256 ? tagRange(tag).lt : Uint8Array.of(tag, below),
  });
  const uses = fold(
    taggedRows(sorted, rangeOf(TAG.blockUse)),
    BLOCK_ID_BYTES,
    () => ({ length: 0 }),
    (sum, { value }) => {
      sum.length = Math.max(sum.length, readU32(value, 8));
    },
  );
  for await (const { key, used, held } of join({
    used: uses,
    held: holdsByBlock(sorted, rangeOf(TAG.hold)),
  })) {
    yield { id: key.slice(), length: used?.length ?? held?.length ?? 0 };
  }
}

export async function* pages<T extends ReferencedBlock>(
  blocks: AsyncIterable<T>,
  read: boolean,
): AsyncIterableIterator<T[]> {
  let page: T[] = [];
  let bytes = 0;
  for await (const block of blocks) {
    page.push(block);
    bytes += block.length;
    if (page.length < PAGE_BLOCKS && (!read || bytes < PAGE_BYTES)) continue;
    yield page;
    page = [];
    bytes = 0;
  }
  if (page.length > 0) yield page;
}
