import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BlockStoreError } from '../../../../src/ports/block-store.ts';
import { LocalBlocks } from '../../../../src/server/block/local-blocks.ts';
import { MemoryBlockStore } from '../../../support/blocks/memory-block-store.ts';
import { testBlock } from '../../../support/blocks/test-blocks.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const block = testBlock(1);
const { id } = block;
const full = (): Promise<void> => Promise.reject(new BlockStoreError('no-space', 'the store is full'));

async function withBadCopy(): Promise<{ store: MemoryBlockStore; local: LocalBlocks }> {
  const store = new MemoryBlockStore();
  const local = new LocalBlocks({ store, logger: new RecordingLogger() });
  await local.put(block, 5);
  store.corrupt(id);
  assert.equal(await local.verify(id), 'corrupt');
  return { store, local };
}

describe('the replacement of a bad copy', () => {
  it('keeps the upload index of a put at the same time', async () => {
    const { store, local } = await withBadCopy();
    await Promise.all([local.replace(block, 5), local.put(block, 9)]);
    assert.deepEqual([await local.verify(id), store.uploadedAt.get(id)], ['good', 9]);
  });

  it('leaves a copy that was unreadable only for a moment, if the new one cannot be written', async (t) => {
    const store = new MemoryBlockStore();
    const local = new LocalBlocks({ store, logger: new RecordingLogger() });
    await local.put(block, 5);
    t.mock.method(store, 'get').mock.mockImplementationOnce(async () => {
      store.beforePut = full;
      throw new BlockStoreError('corrupt', 'it cannot be read');
    });
    await assert.rejects(local.put(block, 9), { code: 'no-space' });
    assert.equal(await local.verify(id), 'good');
  });

  it('counts the copy of the next put if it has failed', async () => {
    const { store, local } = await withBadCopy();
    store.capacityBytes = 0;
    await assert.rejects(local.replace(block, 5), { code: 'no-space' });
    assert.deepEqual(await local.has([id]), [false]);
    store.capacityBytes = Number.POSITIVE_INFINITY;
    await local.put(block, 9);
    assert.deepEqual(await local.has([id]), [true]);
  });
});
