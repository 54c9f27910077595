import assert from 'node:assert/strict';
import { truncate, unlink } from 'node:fs/promises';
import { describe, it, type TestContext } from 'node:test';
import type { BlockId } from '../../../../src/base/ids.ts';
import type { DiskCursor } from '../../../../src/gen/ringfs/v1/block.ts';
import type { BlockStore } from '../../../../src/ports/block-store.ts';
import { ioError, SegmentFixture } from '../../../support/blocks/segment-fixture.ts';
import { testBlocks } from '../../../support/blocks/test-blocks.ts';
import { flipByte } from '../../../support/disk/flip-byte.ts';

/** A segment holds four blocks of 4,000 bytes. */
const SMALL = { segmentSizeBytesMax: 17_000 };
const RECORD_BYTES = 4096;
const blocks = testBlocks(14, 4000);
const ids = blocks.map(({ id }) => id);

async function filled(t: TestContext): Promise<[SegmentFixture, BlockStore]> {
  const fixture = await SegmentFixture.make();
  t.after(() => fixture.cleanup());
  const store = await fixture.open(SMALL);
  for (const block of blocks) await store.put(block);
  return [fixture, store];
}

async function listed(store: BlockStore, from?: DiskCursor): Promise<BlockId[]> {
  const { blocks: page, next } = await store.listInDiskOrder(from, 3);
  return [...page.map(({ id }) => id), ...(next === undefined ? [] : await listed(store, next))];
}

describe('the blocks of a store in the order of the disk', () => {
  it('are each listed once, and sound segments need no search of the index', async (t) => {
    const [fixture, store] = await filled(t);
    await store.delete(ids[1]!);
    await store.touch([ids[2]!], 7);
    await store.put(blocks[5]!, 0, true);
    const scans = t.mock.method(fixture.kv, 'scan');
    assert.deepEqual(await listed(store), [...ids.filter((_, i) => i !== 1 && i !== 5), ids[5]]);
    assert.equal(scans.mock.callCount(), 0);
    await store.close();
  });

  it('go on from a cursor after a restart, and end although more blocks come', async (t) => {
    const [fixture, store] = await filled(t);
    const { next } = await store.listInDiskOrder(undefined, 3);
    await store.close();
    const again = await fixture.open(SMALL);
    for (const block of testBlocks(12, 4000, 100)) await again.put(block);
    const rest = await listed(again, next);
    assert.deepEqual(rest.slice(0, 11), ids.slice(3));
    assert.equal(rest.length, 13, 'only the last segment of the beginning has grown');
    await again.close();
  });

  it('include a damaged one, although compaction rewrites its segment during the pass', async (t) => {
    const [fixture, store] = await filled(t);
    const { next } = await store.listInDiskOrder(undefined, 3);
    // The last segment is full, so all that moves lies behind the end of the pass.
    for (const block of testBlocks(2, 4000, 100)) await store.put(block);
    await flipByte(fixture.path(2), 256 + 1_000);
    for (const id of ids.slice(6, 8)) await store.delete(id);
    await store.reclaim();
    const rest = await listed(store, next);
    assert.deepEqual([rest.includes(ids[4]!), rest.includes(ids[5]!)], [true, false]);
    await store.close();
  });

  const damages: Record<string, (fixture: SegmentFixture) => unknown> = {
    'the first header is damaged': (f) => flipByte(f.path(2), 256 + 30),
    'the last header is damaged': (f) => flipByte(f.path(2), 256 + 3 * RECORD_BYTES + 30),
    'the file is cut off': (f) => truncate(f.path(2), 256 + RECORD_BYTES + 100),
    'the file is gone': (f) => unlink(f.path(2)),
    'a sector is bad': (f) => {
      f.onRead = (segment, offset, bytes) => {
        if (segment === 2 && offset <= 13_000 && offset + bytes > 13_000) throw ioError('EIO');
      };
    },
  };
  for (const [what, damage] of Object.entries(damages)) {
    it(`are each listed once if ${what}`, async (t) => {
      const [fixture, store] = await filled(t);
      await damage(fixture);
      assert.deepEqual((await listed(store)).sort(), ids.toSorted());
      await store.close();
    });
  }
});

describe('the position of a job', () => {
  it('survives a restart, but not a rebuild of the index', async (t) => {
    const [fixture, store] = await filled(t);
    await store.setPosition('scrub', Uint8Array.of(1, 2));
    await store.close();
    const again = await fixture.open(SMALL);
    assert.deepEqual(
      [await again.position('scrub'), await again.position('other')],
      [Uint8Array.of(1, 2), undefined],
    );
    await again.close();
    await fixture.kv.write([{ type: 'del', key: Buffer.from('checkpoint') }]);
    const rebuilt = await fixture.open(SMALL);
    assert.equal(await rebuilt.position('scrub'), undefined);
    await rebuilt.close();
  });
});
