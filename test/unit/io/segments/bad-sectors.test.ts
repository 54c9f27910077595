import assert from 'node:assert/strict';
import { stat } from 'node:fs/promises';
import { describe, it, type TestContext } from 'node:test';
import type { BlockStore } from '../../../../src/ports/block-store.ts';
import { ioError, SegmentFixture } from '../../../support/blocks/segment-fixture.ts';
import { contentIn, type TestBlock, testBlocks } from '../../../support/blocks/test-blocks.ts';

const PAGE_BYTES = 4096;
/** A segment holds four blocks. A record takes 10,112 bytes. */
const SMALL = { segmentSizeBytesMax: 41_000 };
const blocks = testBlocks(12, 10_000);

/** Three segments, of a store that is closed. */
async function filled(t: TestContext): Promise<SegmentFixture> {
  const fixture = await SegmentFixture.make();
  t.after(() => fixture.cleanup());
  const store = await fixture.open(SMALL);
  for (const block of blocks) await store.put(block);
  await store.close();
  return fixture;
}

function breakPage(fixture: SegmentFixture, badSegment: number, page: number): void {
  fixture.onRead = (segment, offset, bytes) => {
    const touches = offset < (page + 1) * PAGE_BYTES && offset + bytes > page * PAGE_BYTES;
    if (segment === badSegment && touches) throw ioError('EIO');
  };
}

async function lostOf(store: BlockStore): Promise<TestBlock[]> {
  const found = await Promise.all(blocks.map(({ id }) => contentIn(store, id).catch(() => undefined)));
  return blocks.filter(({ data }, at) => found[at] === undefined || !Buffer.from(data).equals(found[at]));
}

describe('a start of a store with a bad sector', () => {
  for (const segment of [1, 3]) {
    it(`loses one block if it is the header of segment ${segment}`, async (t) => {
      const fixture = await filled(t);
      breakPage(fixture, segment, 0);
      const store = await fixture.open(SMALL);
      const first = blocks[4 * (segment - 1)]!;
      assert.deepEqual((await store.inspect(100)).lost, [first.id]);
      assert.deepEqual([await lostOf(store), (await store.stats()).quarantinedSegments], [[first], 0]);
      await store.put(first, 0, true);
      await store.inspect(100);
      assert.deepEqual([await lostOf(store), (await store.stats()).quarantinedSegments], [[], 1]);
      await store.close();
    });
  }

  for (const { segment, page, lost } of [
    { segment: 2, page: 3, lost: 5 },
    { segment: 3, page: 9, lost: 11 },
  ]) {
    it(`replays the other records of segment ${segment}, and sets it aside uncut`, async (t) => {
      const fixture = await filled(t);
      const { size } = await stat(fixture.path(segment));
      fixture.kv.rows.clear();
      breakPage(fixture, segment, page);
      const store = await fixture.open(SMALL);
      assert.deepEqual(await lostOf(store), [blocks[lost]]);
      await store.inspect(100);
      assert.equal((await store.stats()).quarantinedBytes, size);
      await store.put(blocks[lost]!);
      assert.deepEqual(await lostOf(store), []);
      await store.close();
    });
  }

  it('is refused if much is unreadable, and loses nothing then', async (t) => {
    const fixture = await filled(t);
    const large = testBlocks(1, 2 * 1024 * 1024, 100)[0]!;
    let store = await fixture.open(SMALL);
    await store.put(large);
    await store.close();
    fixture.kv.rows.clear();
    fixture.onRead = (segment) => {
      if (segment > 1) throw ioError('EIO');
    };
    await assert.rejects(fixture.open(SMALL), { code: 'io' });
    fixture.onRead = undefined;
    store = await fixture.open(SMALL);
    assert.deepEqual([await lostOf(store), await store.has([large.id])], [[], [true]]);
    await store.close();
  });
});

describe('a short outage of the disk', () => {
  /** `count` reads fail after the `first` ones, and syncs meanwhile. Returns whether it began. */
  function outage(fixture: SegmentFixture, first: number, count: number): () => boolean {
    let reads = 0;
    fixture.onSync = () => {
      if (reads > first && reads < first + count) throw ioError('EIO');
    };
    fixture.onRead = () => {
      if (++reads > first && reads <= first + count) throw ioError('EIO');
    };
    return () => reads > first;
  }

  for (const during of ['a rebuild of the index', 'an inspection']) {
    it(`loses no block, at whichever read of ${during} it begins`, async (t) => {
      for (const count of [2, 1000]) {
        for (let first = 0, hasBegun = (): boolean => true; hasBegun(); first++) {
          const fixture = await filled(t);
          let store = during === 'an inspection' ? await fixture.open(SMALL) : undefined;
          if (store === undefined) fixture.kv.rows.clear();
          hasBegun = outage(fixture, first, count);
          // An inspection must also survive a disk that fails only reads.
          if (store !== undefined) fixture.onSync = undefined;
          if (store === undefined) store = await fixture.open(SMALL).catch(() => undefined);
          else await store.inspect(100).catch(() => undefined);
          fixture.onRead = fixture.onSync = undefined;
          store ??= await fixture.open(SMALL);
          await store.inspect(100);
          assert.equal((await lostOf(store)).length, 0, `${count} errors after ${first} reads`);
          await store.close();
        }
      }
    });
  }
});
