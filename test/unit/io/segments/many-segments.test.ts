import assert from 'node:assert/strict';
import { mkdir, truncate, writeFile } from 'node:fs/promises';
import { describe, it, type TestContext } from 'node:test';
import {
  encodeRecordHeader,
  encodeSegmentHeader,
  RECORD_PUT,
  SEGMENT_HEADER_BYTES,
  STORE_ID_BYTES,
} from '../../../../src/io/segments/format.ts';
import { INSPECTED_SEGMENTS } from '../../../../src/io/segments/inspection.ts';
import type { BlockStore } from '../../../../src/ports/block-store.ts';
import { SegmentFixture } from '../../../support/blocks/segment-fixture.ts';
import { testBlocks } from '../../../support/blocks/test-blocks.ts';
import { flipByte } from '../../../support/disk/flip-byte.ts';

const SEGMENTS = 5 * INSPECTED_SEGMENTS;
const blocks = testBlocks(SEGMENTS, 64);
const storeId = new Uint8Array(STORE_ID_BYTES);

/** A closed store with one block in each segment. */
async function aged(t: TestContext): Promise<SegmentFixture> {
  const fixture = await SegmentFixture.make();
  t.after(() => fixture.cleanup());
  await mkdir(fixture.directory, { recursive: true });
  for (const [i, { id, data }] of blocks.entries()) {
    const position = { segment: i + 1, offset: SEGMENT_HEADER_BYTES };
    const record = { type: RECORD_PUT, id, length: data.length, compressedLength: 0, uploadedAt: 0 } as const;
    const header = encodeSegmentHeader({ ...position, storeId, clusterId: 'test', nodeId: 'n1' });
    await writeFile(fixture.path(i + 1), [header, encodeRecordHeader(storeId, position, record), data]);
  }
  await (await fixture.open({ rebuildVerifyBytes: 0 })).close();
  fixture.opens = 0;
  return fixture;
}

const setAside = async (store: BlockStore): Promise<number> => (await store.stats()).quarantinedSegments;

describe('a store with many segments', () => {
  it('opens only a few of them at a start, and in each inspection', async (t) => {
    const fixture = await aged(t);
    const store = await fixture.open();
    assert.ok(fixture.opens < 20, `${fixture.opens} opens`);
    assert.equal((await store.stats()).fileBytes, SEGMENTS * (SEGMENT_HEADER_BYTES + 128));
    for (let round = 0; round < 7; round++) {
      fixture.opens = 0;
      await store.inspect(100);
      assert.equal(fixture.opens, INSPECTED_SEGMENTS);
    }
    await store.close();
  });

  it('finds a damaged one in its turn, and then all others at once', async (t) => {
    const fixture = await aged(t);
    const store = await fixture.open();
    for (const segment of [2 * INSPECTED_SEGMENTS + 1, SEGMENTS - 2]) {
      await flipByte(fixture.path(segment), 40);
    }
    const counts: number[] = [];
    while (counts.length < 3) counts.push(await store.inspect(100).then(() => setAside(store)));
    assert.deepEqual(counts, [0, 0, 2]);
    await store.close();
  });

  const hints: Record<string, (fixture: SegmentFixture, cut: () => Promise<void>) => Promise<BlockStore>> = {
    'was cut off before the start': async (fixture, cut) => cut().then(() => fixture.open()),
    'has failed a read': async (fixture, cut) => {
      const store = await fixture.open();
      await cut();
      await assert.rejects(store.get(blocks[39]!.id), { code: 'corrupt' });
      return store;
    },
    'the scrubber has reached': async (fixture, cut) => {
      const store = await fixture.open();
      await cut();
      await store.listInDiskOrder(
        { segment: 40, offset: SEGMENT_HEADER_BYTES, found: 0, lastSegment: 40 },
        9,
      );
      return store;
    },
  };
  for (const [what, open] of Object.entries(hints)) {
    it(`inspects one before its turn that ${what}`, async (t) => {
      const fixture = await aged(t);
      const store = await open(fixture, () => truncate(fixture.path(40), 300));
      assert.deepEqual((await store.inspect(100)).lost, [blocks[39]!.id]);
      await store.close();
    });
  }
});
