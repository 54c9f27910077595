import assert from 'node:assert/strict';
import { copyFile, rename, rm } from 'node:fs/promises';
import { describe, it, type TestContext } from 'node:test';
import { BlockIndex } from '../../../../src/io/segments/block-index.ts';
import { segmentsIn } from '../../../../src/io/segments/files.ts';
import { assertSummaryIsRight } from '../../../support/blocks/index-summary.ts';
import { ioError, SegmentFixture } from '../../../support/blocks/segment-fixture.ts';
import { testBlock } from '../../../support/blocks/test-blocks.ts';

const BLOCKS = Array.from({ length: 6 }, (_, seed) => testBlock(seed, 1_000));
const LATER = testBlock(100, 1_000);

/** A closed store with two blocks in each segment, one deleted block, and a summary. */
async function scene(t: TestContext) {
  const fixture = await SegmentFixture.make();
  t.after(() => fixture.cleanup());
  const open = () => fixture.open({ segmentSizeBytesMax: 4096 + 2_500 });
  const store = await open();
  for (const block of BLOCKS) await store.put(block);
  await store.touch([BLOCKS[0]!.id], 5);
  await store.delete(BLOCKS[1]!.id);
  await store.reclaim();
  const before = { digest: await store.digest({}), stats: await store.stats() };
  await store.close();
  const checked = async (): Promise<void> => {
    const reopened = await open();
    await assertSummaryIsRight(reopened);
    await reopened.close();
  };
  const lastSegment = async () => fixture.path((await segmentsIn(fixture.directory)).at(-1)!);
  return { fixture, open, before, checked, lastSegment };
}

describe('the summary of the index', () => {
  it('spares a start all scans, also after a kill without changes', async (t) => {
    const { fixture, open, before } = await scene(t);
    const scan = t.mock.method(fixture.kv, 'scan');
    for (const store of [await open(), await open()]) {
      t.after(() => store.close());
      assert.deepEqual({ digest: await store.digest({}), stats: await store.stats() }, before);
    }
    assert.equal(scan.mock.callCount(), 0);
  });

  it('is dropped by a change, even if a kill follows and the record is lost', async (t) => {
    const { fixture, open, checked, lastSegment } = await scene(t);
    const last = await lastSegment();
    await copyFile(last, `${last}.old`);
    const killed = await open();
    t.after(() => killed.close());
    await killed.delete(BLOCKS[5]!.id);
    await rename(`${last}.old`, last);
    assert.equal(await lastSegment(), last);
    await checked();
    assert.ok(fixture.kv.rows.has('summary'));
  });

  it('is not used after RingFS 0.4.0 has changed the store', async (t) => {
    const { fixture, open, checked } = await scene(t);
    const stale = fixture.kv.rows.get('summary')!;
    const store = await open();
    await store.put(LATER);
    await store.close();
    // That release leaves the row alone, and writes checkpoints without the flag.
    fixture.kv.rows.set('summary', stale);
    const index = new BlockIndex({ kv: fixture.kv });
    await index.setCheckpoint((await index.checkpoint())!);
    await checked();
  });

  it('is not used if the segments have records that the index lacks', async (t) => {
    const { fixture, open, checked } = await scene(t);
    const rows = new Map(fixture.kv.rows);
    const store = await open();
    await store.put(LATER);
    await store.close();
    fixture.kv.rows.clear();
    for (const [key, value] of rows) fixture.kv.rows.set(key, value);
    await checked();
  });

  it('is not written after a failed batch, which may have taken effect', async (t) => {
    const { fixture, open, checked } = await scene(t);
    const store = await open();
    const write = fixture.kv.write.bind(fixture.kv);
    const failing: typeof write = (batch) => write(batch).then(() => Promise.reject(ioError('EIO')));
    t.mock.method(fixture.kv, 'write', failing, { times: 1 });
    await assert.rejects(store.put(LATER));
    await store.put(testBlock(101, 1_000));
    await store.close();
    await checked();
  });

  it('lets an inspection find the blocks of a segment that was lost meanwhile', async (t) => {
    const { fixture, open } = await scene(t);
    const { segment } = (await new BlockIndex({ kv: fixture.kv }).get(BLOCKS[2]!.id))!;
    await rm(fixture.path(segment));
    const store = await open();
    assert.ok((await store.inspect(10)).lost.includes(BLOCKS[2]!.id));
    await store.close();
  });

  it('has its digests renewed by a pass of the scrubber', async (t) => {
    const { fixture, open, before } = await scene(t);
    fixture.kv.rows.delete([...fixture.kv.rows.keys()].find((key) => key.startsWith('b'))!);
    const store = await open();
    await store.listInDiskOrder(undefined, 1);
    assert.equal((await store.digest({})).blocks, before.digest.blocks - 1);
    await store.close();
  });
});
