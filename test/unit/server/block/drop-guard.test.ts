import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import type { BlockId } from '../../../../src/base/ids.ts';
import type { BlockEntry } from '../../../../src/ports/block-store.ts';
import { LocalBlocks } from '../../../../src/server/block/local-blocks.ts';
import { MemoryBlockStore } from '../../../support/blocks/memory-block-store.ts';
import { testBlock } from '../../../support/blocks/test-blocks.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const block = testBlock(1);
const { id, data } = block;

interface Fixture {
  readonly store: MemoryBlockStore;
  readonly local: LocalBlocks;
  readonly entry: BlockEntry;
}

async function withCopy(uploadedAt: number): Promise<Fixture> {
  const store = new MemoryBlockStore();
  const local = new LocalBlocks({ store, logger: new RecordingLogger() });
  await local.put(block, uploadedAt);
  return { store, local, entry: { id, length: data.length, uploadedAt } };
}

describe('the drop of an excess replica', () => {
  it('deletes the copy if nothing has used it since the drop began', async () => {
    const { store, local, entry } = await withCopy(7);
    await local.drops.begin([id]);
    assert.equal(await local.drop(entry), true);
    assert.equal(store.blocks.has(id), false);
    assert.equal(local.drops.has(id), false);
  });

  const uses: Readonly<Record<string, (local: LocalBlocks) => Promise<unknown>>> = {
    put: (local) => local.put(block, 3),
    'question for the copy': (local) => local.has([id]),
    touch: (local) => local.has([id], 9),
    replacement: (local) => local.replace(block, 3),
  };
  for (const [name, use] of Object.entries(uses)) {
    it(`is given up for a ${name}`, async () => {
      const { store, local, entry } = await withCopy(7);
      await local.drops.begin([id]);
      await use(local);
      assert.equal(await local.drop(entry), false);
      local.drops.end([id]);
      assert.equal(store.blocks.has(id), true);
      await local.drops.begin([id]);
      const [now] = await store.stat([id]);
      assert.equal(await local.drop(now!), true, 'the next drop succeeds');
    });
  }

  it('begins after the operations that had started before', async () => {
    const { store, local } = await withCopy(7);
    const disk = deferred();
    store.beforePut = () => disk.promise;
    const put = local.put(block, 12);
    let begun = false;
    const begin = local.drops.begin([id]).then(() => {
      begun = true;
    });
    await new Promise((resolve) => setImmediate(resolve));
    assert.equal(begun, false);
    disk.resolve();
    await put;
    await begin;
    assert.equal((await store.stat([id]))[0]?.uploadedAt, 12);
  });

  it('delays a put and a question that come during the delete', async () => {
    const { store, local, entry } = await withCopy(7);
    const disk = deferred();
    const remove = store.delete.bind(store);
    store.delete = async (which, before) => {
      await disk.promise;
      return await remove(which, before);
    };
    await local.drops.begin([id]);
    const order: string[] = [];
    const note =
      <T>(what: string) =>
      (result: T): T => {
        order.push(what);
        return result;
      };
    const dropped = local.drop(entry).then(note('dropped'));
    const told = local.has([id]).then(note('told'));
    await new Promise((resolve) => setImmediate(resolve));
    assert.deepEqual(order, []);
    disk.resolve();
    assert.equal(await dropped, true);
    assert.deepEqual(await told, [false]);
    assert.deepEqual(await local.put(block, 7), { existed: false });
    assert.equal(store.blocks.has(id), true);
  });

  it('spares a copy whose upload index has been raised', async () => {
    const { store, local, entry } = await withCopy(7);
    await local.drops.begin([id]);
    await store.touch([id], 8);
    assert.equal(await local.drop(entry), false);
    assert.equal(store.blocks.has(id), true);
  });
});

describe('a node confirms', () => {
  const confirm = (local: LocalBlocks, which: BlockId, uploadedAt: number): Promise<boolean[]> =>
    local.confirm([{ id: which, uploadedAt }]);

  it('a copy that it has, and raises its upload index', async () => {
    const { store, local } = await withCopy(7);
    assert.deepEqual(await confirm(local, id, 5), [true]);
    assert.equal((await store.stat([id]))[0]?.uploadedAt, 7);
    assert.deepEqual(await confirm(local, id, 9), [true]);
    assert.equal((await store.stat([id]))[0]?.uploadedAt, 9);
  });

  it('no copy that is missing, known to be bad, or about to be dropped', async () => {
    const { store, local, entry } = await withCopy(7);
    assert.deepEqual(await confirm(local, testBlock(2).id, 0), [false]);
    await local.drops.begin([id]);
    assert.deepEqual(await confirm(local, id, 0), [false]);
    assert.equal(await local.drop(entry), true, 'the question has not ended the drop');
    await local.put(block, 7);
    store.corrupt(id);
    assert.equal(await local.verify(id), 'corrupt');
    assert.deepEqual(await confirm(local, id, 0), [false]);
  });
});
