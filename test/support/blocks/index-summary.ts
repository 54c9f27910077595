import assert from 'node:assert/strict';
import { totalLength } from '../../../src/base/bytes.ts';
import { digestOf } from '../../../src/content/range-digests.ts';
import type { BlockStore } from '../../../src/ports/block-store.ts';

/** The digest and the counters of a small store, which may be stored ones, equal its listing. */
export async function assertSummaryIsRight(store: BlockStore): Promise<void> {
  const listed = await store.list(undefined, undefined, 1_000);
  assert.deepEqual(await store.digest({}), digestOf(listed), 'the digest');
  await store.reclaim();
  const { blocks, storedBytes } = await store.stats();
  assert.deepEqual([blocks, storedBytes], [listed.length, totalLength(listed)], 'the counters');
}
