import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import { BlockStoreError } from '../../../../src/ports/block-store.ts';
import { LocalBlocks } from '../../../../src/server/block/local-blocks.ts';
import { MemoryBlockStore } from '../../../support/blocks/memory-block-store.ts';
import { testBlock } from '../../../support/blocks/test-blocks.ts';
import { settle } from '../../../support/clock/virtual-timers.ts';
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
  it('does not delete the good copy of a put that came first', async () => {
    const { store, local } = await withBadCopy();
    await local.put(block, 9);
    store.beforePut = async () => (store.blocks.has(id) ? undefined : await full());
    await local.replace(block, 5).catch(() => undefined);
    assert.equal(await local.verify(id), 'good');
  });

  it('keeps the upload index of a put at the same time', async () => {
    const { store, local } = await withBadCopy();
    const [stat, slowStat] = [store.stat.bind(store), deferred()];
    store.stat = async (ids) => {
      store.stat = stat;
      const entries = await stat(ids);
      await slowStat.promise;
      return entries;
    };
    const replacing = local.replace(block, 5);
    await settle();
    const putting = local.put(block, 9);
    await settle();
    slowStat.resolve();
    await Promise.all([replacing, putting]);
    assert.deepEqual([await local.verify(id), store.uploadedAt.get(id)], ['good', 9]);
  });

  it('counts the copy of the next put if it has failed', async () => {
    const { store, local } = await withBadCopy();
    store.beforePut = async () => (store.blocks.has(id) ? undefined : await full());
    await assert.rejects(local.replace(block, 5), { code: 'no-space' });
    store.beforePut = undefined;
    await local.put(block, 9);
    assert.deepEqual(await local.has([id]), [true]);
  });
});
