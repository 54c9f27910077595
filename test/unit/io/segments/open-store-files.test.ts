import assert from 'node:assert/strict';
import { readdir, readlink, truncate } from 'node:fs/promises';
import path from 'node:path';
import { describe, it } from 'node:test';
import { BLOCK_LEAF_BYTES, MIB } from '../../../../src/base/limits.ts';
import { segmentPath } from '../../../../src/io/segments/files.ts';
import { openStoreFiles } from '../../../../src/io/segments/open-store-files.ts';
import { SegmentFixture } from '../../../support/blocks/segment-fixture.ts';
import { testBlock, testBlocks } from '../../../support/blocks/test-blocks.ts';

/** Files under `directory` that this process has open for reading. */
async function openIn(directory: string): Promise<number> {
  const targets = await Promise.all(
    (await readdir('/proc/self/fd')).map((fd) => readlink(`/proc/self/fd/${fd}`).catch(() => '')),
  );
  return targets.filter((target) => target.startsWith(directory)).length;
}

describe('the files of a block store in another process', () => {
  it('are only taken for those of this store', async () => {
    const fixture = await SegmentFixture.make();
    const store = await fixture.open();
    const { directory, storeId } = store.files!;
    assert.equal(await openStoreFiles({ directory, storeId }), undefined, 'there are none yet');
    await store.put(testBlock(1));
    assert.notEqual(await openStoreFiles({ directory, storeId }), undefined);
    const other = new Uint8Array(storeId.length);
    assert.equal(await openStoreFiles({ directory, storeId: other }), undefined);
    const missing = path.join(directory, 'missing');
    assert.equal(await openStoreFiles({ directory: missing, storeId }), undefined);
    assert.ok(!(await readdir(directory)).includes('missing'), 'no folder is created');
    await store.close();
    await fixture.cleanup();
  });

  it('give large blocks and their leaves at any alignment, and notice a file that is cut off', async () => {
    const fixture = await SegmentFixture.make();
    const store = await fixture.open();
    const blocks = [MIB, MIB + 4097, 2 * MIB + 8192 - 1120, 4 * MIB, 3 * MIB - 1].map((length, n) =>
      testBlock(n, length),
    );
    for (const block of blocks) await store.put(block);
    const files = (await openStoreFiles(store.files!))!;
    const places = await Promise.all(blocks.map(async ({ id }) => (await store.place(id))!));
    const reads = blocks.map(async ({ id, data }, n) => {
      assert.ok(Buffer.from(data).equals((await files.get(id, places[n]!)).bytes));
      for (const first of [0, 7, Math.ceil(data.length / BLOCK_LEAF_BYTES) - 1]) {
        const leaves = await files.getLeaves(id, places[n]!, { first, count: 2, withHashes: true });
        const wanted = data.subarray(first * BLOCK_LEAF_BYTES, (first + 2) * BLOCK_LEAF_BYTES);
        assert.ok(Buffer.from(wanted).equals(leaves.data));
      }
    });
    await Promise.all(reads);
    const last = places.at(-1)!;
    for (const bytes of [3 * MIB - 5000, 100]) {
      await truncate(segmentPath(store.files!.directory, last.segment), last.offset + bytes);
      await assert.rejects(files.get(blocks.at(-1)!.id, last), { code: 'corrupt' });
    }
    await files.close();
    await store.close();
    assert.equal(await openIn(fixture.directory), 0);
    await fixture.cleanup();
  });

  it('can be read while the store deletes them, until they are closed', async () => {
    const fixture = await SegmentFixture.make();
    const store = await fixture.open({ segmentSizeBytesMax: 16 * 1024 });
    const [first, ...others] = testBlocks(40);
    for (const block of [first!, ...others]) await store.put(block);
    const files = (await openStoreFiles(store.files!))!;
    const place = (await store.place(first!.id))!;
    await files.get(first!.id, place);
    const openBefore = await openIn(fixture.directory);
    for (const { id } of others) await store.delete(id);
    await store.reclaim();
    assert.notDeepEqual(await store.place(first!.id), place, 'compaction has moved the block');
    const { bytes } = await files.get(first!.id, place);
    assert.ok(Buffer.from(first!.data).equals(bytes));
    await files.close();
    assert.ok((await openIn(fixture.directory)) < openBefore);
    await assert.rejects(files.get(first!.id, place), { code: 'corrupt' });
    await store.close();
    assert.equal(await openIn(fixture.directory), 0);
    await fixture.cleanup();
  });
});
