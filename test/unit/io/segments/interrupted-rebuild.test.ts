import assert from 'node:assert/strict';
import { rename } from 'node:fs/promises';
import { describe, it, type TestContext } from 'node:test';
import type { BlockStore } from '../../../../src/ports/block-store.ts';
import { ioError, SegmentFixture } from '../../../support/blocks/segment-fixture.ts';
import { testBlocks } from '../../../support/blocks/test-blocks.ts';

const SMALL = { segmentSizeBytesMax: 6_000, rebuildVerifyBytes: 8_000 };
const STOPPED = new Error('stopped');
const blocks = testBlocks(30, 1_000);

/** A closed store without an index. Its segments have puts, touches, deletes and repeated puts. */
async function withoutIndex(t: TestContext) {
  const fixture = await SegmentFixture.make();
  t.after(() => fixture.cleanup());
  const store = await fixture.open(SMALL);
  for (const [at, block] of blocks.entries()) {
    await store.put(block, 1);
    if (at % 4 === 3) await store.delete(blocks[at - 3]!.id);
    if (at % 7 === 6) await store.put(blocks[at - 6]!, 2 + at);
  }
  const expected = await contentOf(store);
  await store.close();
  fixture.kv.rows.clear();
  return { fixture, expected };
}

async function contentOf(store: BlockStore) {
  const { blocks: count, storedBytes } = await store.stats();
  return { count, storedBytes, entries: await store.list(undefined, undefined, 100) };
}

/** Stops a rebuild after so many batches. Returns false if it has ended before. */
async function stopAfter(fixture: SegmentFixture, batches: number, progress: number[] = []) {
  const stop = new AbortController();
  let left = batches;
  const onRebuilt = (doneBytes: number, totalBytes: number) => {
    progress.push(doneBytes / totalBytes);
    if (--left === 0) stop.abort(STOPPED);
  };
  const store = await fixture.open(SMALL, { signal: stop.signal, onRebuilt }).catch((error) => {
    assert.equal(error, STOPPED);
  });
  await store?.close();
  return store === undefined;
}

async function reopened(fixture: SegmentFixture) {
  const store = await fixture.open(SMALL);
  return await contentOf(store).finally(() => store.close());
}

describe('an interrupted rebuild of the block index', () => {
  it('ends with the same index, wherever and however often it is stopped', async (t) => {
    for (const batches of [1, 2, 3, 5]) {
      const { fixture, expected } = await withoutIndex(t);
      const progress: number[] = [];
      let stops = 0;
      while (await stopAfter(fixture, batches, progress)) assert.ok(++stops < 20, 'it gets further');
      assert.ok(stops > 0);
      assert.deepEqual(progress, [...new Set(progress)].sort(), 'no batch is repeated');
      assert.equal(progress.at(-1), 1);
      assert.deepEqual(await reopened(fixture), expected);
    }
  });

  it('leaves the content that it has not read to the scrubber', async (t) => {
    const { fixture } = await withoutIndex(t);
    await stopAfter(fixture, 5);
    const store = await fixture.open(SMALL);
    assert.equal((await store.inspect(100)).unread, true);
    await store.close();
  });

  it('begins anew if a segment has come back meanwhile', async (t) => {
    const { fixture, expected } = await withoutIndex(t);
    await rename(fixture.path(1), `${fixture.path(1)}.away`);
    assert.ok(await stopAfter(fixture, 2));
    await rename(`${fixture.path(1)}.away`, fixture.path(1));
    assert.deepEqual(await reopened(fixture), expected);
  });

  it('reads a page again that had failed', async (t) => {
    const { fixture, expected } = await withoutIndex(t);
    await stopAfter(fixture, 1);
    fixture.onRead = (segment, offset, bytes) => {
      if (segment === 2 && offset + bytes > 4_096) throw ioError('EIO');
    };
    assert.ok(await stopAfter(fixture, 2));
    fixture.onRead = undefined;
    assert.deepEqual(await reopened(fixture), expected);
  });

  it('reads no header after the stop', async (t) => {
    const { fixture } = await withoutIndex(t);
    fixture.opens = 0;
    await assert.rejects(fixture.open(SMALL, { signal: AbortSignal.abort(STOPPED) }), STOPPED);
    assert.equal(fixture.opens, 0);
  });
});
