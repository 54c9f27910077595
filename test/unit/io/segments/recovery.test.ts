import assert from 'node:assert/strict';
import { stat, truncate } from 'node:fs/promises';
import { describe, it } from 'node:test';
import { BlockIndex } from '../../../../src/io/segments/block-index.ts';
import type { SegmentFile, SegmentFiles } from '../../../../src/io/segments/files.ts';
import { encodeSegmentHeader, STORE_ID_BYTES } from '../../../../src/io/segments/format.ts';
import { recoverStore } from '../../../../src/io/segments/recovery.ts';
import { SegmentFixture } from '../../../support/blocks/segment-fixture.ts';
import { contentIn, testBlock } from '../../../support/blocks/test-blocks.ts';
import { MapKvStore } from '../../../support/namespace/map-kv-store.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

describe('the recovery of a segment store', () => {
  it('leaves no read behind at a record that is cut off in an older segment', async (t) => {
    const fixture = await SegmentFixture.make();
    t.after(() => fixture.cleanup());
    const options = { segmentSizeBytesMax: 10_000 };
    const [old, torn, next] = [testBlock(1, 4000), testBlock(2, 4000), testBlock(3, 4000)];
    const first = await fixture.open(options);
    await first.put(old);
    await first.close();
    const index = new Map(fixture.kv.rows);
    // The second put begins a new segment. The power fails before the first one is on the disk.
    const second = await fixture.open(options);
    await second.put(torn);
    await second.put(next);
    await second.close();
    await truncate(fixture.path(1), (await stat(fixture.path(1))).size - 2000);
    fixture.kv.rows.clear();
    for (const [key, value] of index) fixture.kv.rows.set(key, value);

    // A floating read would find its file closed. Its rejection would end the process.
    const store = await fixture.open(options);
    assert.deepEqual(await store.has([old.id, torn.id, next.id]), [true, false, true]);
    assert.deepEqual(Buffer.from((await contentIn(store, next.id))!), Buffer.from(next.data));
    await store.close();
  });

  it('takes more segments than a call can have arguments', async () => {
    // With full segments, these are 40 TB.
    const count = 150_000;
    const owner = { clusterId: 'test', nodeId: 'n1' };
    const storeId = new Uint8Array(STORE_ID_BYTES);
    const header = encodeSegmentHeader({ ...owner, storeId, segment: 1 });
    const file = {
      read: async (into: Uint8Array) => {
        into.set(header);
        return header.length;
      },
      size: async () => header.length,
      close: async () => {},
    } as unknown as SegmentFile;
    const files = {
      list: async () => Array.from({ length: count }, (_, at) => at + 1),
      open: async () => file,
      size: async () => header.length,
      quarantined: async () => [],
    } as unknown as SegmentFiles;
    const index = new BlockIndex({ kv: new MapKvStore() });
    const position = { segment: count, offset: header.length };
    await index.setCheckpoint({ storeId, position, counters: { blocks: 0, storedBytes: 0 } });
    const { lastSegment, tail } = await recoverStore({ files, index, logger: new RecordingLogger() }, owner);
    assert.deepEqual({ lastSegment, tail }, { lastSegment: count, tail: position });
  });
});
