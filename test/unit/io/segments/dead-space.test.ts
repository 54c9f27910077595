import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import {
  deadPartMin,
  type ReportedSpace,
  spaceAfterCompaction,
} from '../../../../src/core/space/dead-space.ts';
import type { BlockStore } from '../../../../src/ports/block-store.ts';
import { LocalBlocks } from '../../../../src/server/block/local-blocks.ts';
import { SegmentFixture } from '../../../support/blocks/segment-fixture.ts';
import { contentIn, type TestBlock, testBlocks } from '../../../support/blocks/test-blocks.ts';

const RECORD_BYTES = 4096;
/** A segment holds ten blocks of 4,000 bytes. */
const SEGMENT_BYTES = 256 + 10 * RECORD_BYTES;
const FILLED_BYTES = 20 * SEGMENT_BYTES;

interface Thinned {
  readonly fixture: SegmentFixture;
  readonly store: BlockStore;
  readonly kept: readonly TestBlock[];
}

/** Twenty segments, of which each has lost `tenths` of its blocks. `room` is free on the disk. */
async function thinned(t: TestContext, tenths: number, room: { bytes: number }): Promise<Thinned> {
  const fixture = await SegmentFixture.make();
  t.after(() => fixture.cleanup());
  const totalBytes = 3 * FILLED_BYTES;
  let otherBytes = (): number => 0;
  fixture.space = async () => ({
    totalBytes,
    availableBytes: totalBytes - otherBytes() - (await fixture.fileBytes()),
  });
  const store = await fixture.open({ segmentSizeBytesMax: SEGMENT_BYTES });
  const blocks = testBlocks(200, 4000);
  await Promise.all(blocks.map((block) => store.put(block)));
  otherBytes = () => totalBytes - FILLED_BYTES - SEGMENT_BYTES - room.bytes;
  const places = await Promise.all(blocks.map(({ id }) => store.place(id)));
  const isKept = (_: TestBlock, i: number): boolean => places[i]!.offset > tenths * RECORD_BYTES;
  await Promise.all(blocks.filter((block, i) => !isKept(block, i)).map(({ id }) => store.delete(id)));
  return { fixture, store, kept: blocks.filter(isKept) };
}

const reported = async (store: BlockStore): Promise<ReportedSpace> =>
  spaceAfterCompaction(await store.stats());

/** Lets the pauses of compaction pass, and its reads and writes end, until `isDone`. */
async function until({ fixture }: Thinned, isDone: () => Promise<boolean> | boolean): Promise<void> {
  while (!(await isDone())) await fixture.clock.advance(100);
}

async function settled<T>(scene: Thinned, promise: Promise<T>): Promise<T> {
  let isDone = false;
  const done = (): void => {
    isDone = true;
  };
  promise.then(done, done);
  await until(scene, () => isDone);
  return await promise;
}

describe('the space of deleted blocks', () => {
  it('is worth more copying the fuller the node is', () => {
    const parts = Array.from({ length: 101 }, (_, percent) => deadPartMin(percent / 100));
    assert.deepEqual(
      parts,
      parts.toSorted((a, b) => a - b),
    );
    // History gives way below a fifth.
    assert.deepEqual([parts[0], parts[25], parts[100]], [0.05, 0.1, 0.5]);
  });

  it('counts as free at once, and is freed when the disk fills without a write of the node', async (t) => {
    const room = { bytes: 1.8 * FILLED_BYTES };
    const scene = await thinned(t, 3, room);
    const { store, fixture } = scene;
    await fixture.clock.advance(2_000);
    const { fileBytes, availableBytes, deadBytes } = await store.stats();
    assert.ok(fileBytes > FILLED_BYTES, 'a roomy node copies nothing');
    assert.ok((await reported(store)).availableBytes - availableBytes > 0.85 * deadBytes);
    room.bytes = 0.4 * FILLED_BYTES;
    const before = await reported(store);
    await until(scene, async () => (await store.stats()).reclaimableBytes === 0);
    assert.ok((await store.stats()).availableBytes >= before.availableBytes);
    await store.close();
  });

  for (const tenths of [1, 4]) {
    it(`takes all puts that a full node has reported room for, with ${tenths} tenths dead`, async (t) => {
      const scene = await thinned(t, tenths, { bytes: 2 * RECORD_BYTES });
      const { store, fixture, kept } = scene;
      const local = new LocalBlocks({ store, logger: fixture.logger });
      // Each new segment takes a header too.
      const count = Math.floor((await reported(store)).availableBytes / (SEGMENT_BYTES / 10)) - 1;
      assert.ok(count >= 8 * tenths, `room for ${count} blocks`);
      const more = testBlocks(count + 40, 4000, 1_000);
      for (const block of more.slice(0, count)) await settled(scene, local.put(block));
      assert.equal(local.refusedPuts, 0);
      const overfill = async (): Promise<void> => {
        for (const block of more.slice(count)) await local.put(block);
      };
      await assert.rejects(settled(scene, overfill()), { code: 'no-space' });
      for (const { id, data } of kept) assert.ok(Buffer.from(data).equals((await contentIn(store, id))!));
      await store.close();
    });
  }

  it('does not count as free while the disk has no room for a rewrite', async (t) => {
    const room = { bytes: -SEGMENT_BYTES + 2 * RECORD_BYTES };
    const scene = await thinned(t, 3, room);
    const { store, fixture } = scene;
    const local = new LocalBlocks({ store, logger: fixture.logger });
    await assert.rejects(settled(scene, local.put(testBlocks(1, 4000, 1_000)[0]!)), { code: 'no-space' });
    await until(scene, async () => (await reported(store)).availableBytes === 0);
    room.bytes = 0;
    await until(scene, async () => (await store.stats()).availableBytes > FILLED_BYTES / 4);
    await store.close();
  });

  it('is freed by a job that shows its progress', async (t) => {
    const { store, fixture, kept } = await thinned(t, 3, { bytes: 1.8 * FILLED_BYTES });
    const seen: number[] = [];
    fixture.onSync = async () => {
      const { compaction } = await store.stats();
      if (compaction === undefined) return;
      assert.equal(compaction.totalBytes, kept.length * RECORD_BYTES);
      seen.push(compaction.doneBytes / compaction.totalBytes);
    };
    await store.reclaim();
    fixture.onSync = undefined;
    assert.ok(seen[0]! < 0.1 && seen.at(-1)! > 0.9);
    assert.equal((await store.stats()).compaction, undefined);
    await store.close();
  });
});
