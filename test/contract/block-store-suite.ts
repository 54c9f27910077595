import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BlockId } from '../../src/base/ids.ts';
import { BLOCK_LEAF_BYTES } from '../../src/base/limits.ts';
import { digestOf } from '../../src/content/range-digests.ts';
import { DiskCursor } from '../../src/gen/ringfs/v1/block.ts';
import type { BlockStore } from '../../src/ports/block-store.ts';
import type { OpenStoreFiles } from '../../src/ports/store-files.ts';
import {
  compressibleBlock,
  contentIn,
  type TestBlock,
  testBlock,
  testBlocks,
} from '../support/blocks/test-blocks.ts';

export interface BlockStoreFixture {
  open(options?: { capacityBytes?: number }): Promise<BlockStore>;
  readonly openFiles: OpenStoreFiles;
  cleanup(): Promise<void>;
}

/** The contract of BlockStore. */
export function blockStoreContract(name: string, makeFixture: () => Promise<BlockStoreFixture>): void {
  const check = (title: string, body: (fixture: BlockStoreFixture) => Promise<void>): void => {
    it(title, async () => {
      const fixture = await makeFixture();
      try {
        await body(fixture);
      } finally {
        await fixture.cleanup();
      }
    });
  };

  describe(`block store contract: ${name}`, () => {
    check('returns the stored data, and reports whether a block existed', async (fixture) => {
      const store = await fixture.open();
      const block = testBlock(1);
      const { id, data } = block;
      assert.equal(await contentIn(store, id), undefined);
      assert.deepEqual(await store.put(block), { existed: false });
      assert.deepEqual(await store.put(block), { existed: true });
      assert.deepEqual(new Uint8Array((await contentIn(store, id))!), data);
      await store.close();
    });

    check(
      'lists its blocks in the order of their puts, from a cursor that a job has stored',
      async (fixture) => {
        const store = await fixture.open();
        const blocks = testBlocks(7);
        for (const block of blocks) await store.put(block);
        await store.delete(blocks[1]!.id);
        const listed: BlockId[] = [];
        for (;;) {
          const position = await store.position('job');
          const page = await store.listInDiskOrder(position && DiskCursor.decode(position), 2);
          listed.push(...page.blocks.map(({ id }) => id));
          if (page.next === undefined) break;
          await store.setPosition('job', DiskCursor.encode(page.next).finish());
        }
        assert.deepEqual(
          listed,
          blocks.toSpliced(1, 1).map(({ id }) => id),
        );
        await store.close();
      },
    );

    check('stores the empty block and the largest', async (fixture) => {
      const store = await fixture.open();
      for (const block of [testBlock(1, 0), testBlock(2, 1), testBlock(3, 4 * 1024 * 1024)]) {
        await store.put(block);
        assert.ok(Buffer.from(block.data).equals((await contentIn(store, block.id))!));
      }
      await store.close();
    });

    check('tells other processes where a block lies in its files', async (fixture) => {
      const store = await fixture.open();
      const blocks = [testBlock(1), compressibleBlock(2, 3 * BLOCK_LEAF_BYTES + 10), testBlock(3, 0)];
      for (const block of blocks) await store.put(block);
      const files = await fixture.openFiles(store.files!);
      for (const { id } of blocks) {
        const place = (await store.place(id))!;
        const { bytes, length } = (await store.get(id))!;
        assert.deepEqual(
          [place.length, place.compressedLength],
          [length, bytes.length < length ? bytes.length : 0],
        );
        const copy = await files!.get(id, place);
        assert.deepEqual([Buffer.from(copy.bytes), copy.length], [Buffer.from(bytes), length]);
        const range = { first: 0, count: 2, withHashes: true };
        assert.deepEqual(await files!.getLeaves(id, place, range), await store.getLeaves(id, range));
        const elsewhere = { ...place, offset: place.offset + 64 };
        await assert.rejects(files!.get(id, elsewhere), { code: 'corrupt' });
      }
      await files!.close();
      await store.delete(blocks[0]!.id);
      assert.equal(await store.place(blocks[0]!.id), undefined);
      await store.close();
    });

    check('returns leaves, with the hashes that prove them', async (fixture) => {
      const store = await fixture.open();
      const several = testBlock(1, 3 * BLOCK_LEAF_BYTES + 10);
      const single = testBlock(2, 100);
      for (const block of [several, single]) await store.put(block);
      const read = async (
        block: TestBlock,
        first: number,
        count: number,
        withHashes = true,
      ): Promise<void> => {
        const leaves = (await store.getLeaves(block.id, { first, count, withHashes }))!;
        const from = first * BLOCK_LEAF_BYTES;
        const expected = block.data.subarray(from, from + count * BLOCK_LEAF_BYTES);
        assert.ok(Buffer.from(expected).equals(leaves.data), `${count} leaves from ${first}`);
        assert.equal(leaves.length, block.data.length);
        assert.deepEqual(Buffer.from(leaves.leafHashes), Buffer.from(withHashes ? block.leafHashes : []));
      };
      for (const [first, count] of [
        [0, 1],
        [1, 2],
        [2, 5],
        [4, 1],
      ] as const) {
        await read(several, first, count);
      }
      await read(several, 1, 1, false);
      await read(single, 0, 1);
      assert.equal(
        await store.getLeaves(testBlock(3).id, { first: 0, count: 1, withHashes: true }),
        undefined,
      );
      await store.close();
    });

    check('keeps compressed content as it came, and returns its leaves', async (fixture) => {
      const store = await fixture.open();
      const large = compressibleBlock(1, 3 * BLOCK_LEAF_BYTES + 10);
      const small = compressibleBlock(2, 5_000);
      for (const block of [large, small]) {
        await store.put(block);
        const { bytes, length } = (await store.get(block.id))!;
        assert.equal(length, block.data.length);
        assert.deepEqual(Buffer.from(bytes), Buffer.from(block.compressed!));
      }
      for (const first of [0, 1, 3, 4]) {
        const from = first * BLOCK_LEAF_BYTES;
        const expected = Buffer.from(large.data.subarray(from, from + 2 * BLOCK_LEAF_BYTES));
        const leaves = await store.getLeaves(large.id, { first, count: 2, withHashes: true });
        assert.ok(expected.equals(leaves!.data), `leaves from ${first}`);
        assert.equal(leaves!.length, large.data.length);
        assert.deepEqual(Buffer.from(leaves!.leafHashes), Buffer.from(large.leafHashes));
      }
      const [one] = [await store.getLeaves(small.id, { first: 0, count: 1, withHashes: false })];
      assert.ok(Buffer.from(small.data).equals(one!.data));
      await store.close();
    });

    check('accepts many concurrent puts, also of equal blocks', async (fixture) => {
      const store = await fixture.open();
      const blocks = testBlocks(50);
      const results = await Promise.all([...blocks, ...blocks].map((b) => store.put(b)));
      assert.equal(results.filter((r) => !r.existed).length, 50);
      const missing = testBlock(99).id;
      assert.deepEqual(await store.has([...blocks.map((b) => b.id), missing]), [
        ...blocks.map(() => true),
        false,
      ]);
      const stats = await store.stats();
      assert.equal(stats.blocks, 50);
      assert.equal(stats.storedBytes, 50_000);
      await store.close();
    });

    check('has digests that follow its puts and deletes', async (fixture) => {
      const store = await fixture.open();
      const blocks = testBlocks(6).sort((a, b) => (a.id < b.id ? -1 : 1));
      const steps = [
        ...blocks.map((block) => () => store.put(block)),
        ...[blocks[1]!, blocks[4]!].map((block) => () => store.delete(block.id)),
      ];
      for (const step of steps) {
        await step();
        for (const range of [{}, { after: blocks[0]!.id, until: blocks[4]!.id }]) {
          assert.deepEqual(
            await store.digest(range),
            digestOf(await store.list(range.after, range.until, 10)),
          );
        }
      }
      await store.close();
    });

    check('lists blocks in order between two identifiers', async (fixture) => {
      const store = await fixture.open();
      const blocks = testBlocks(20, 10);
      for (const b of blocks) await store.put(b);
      const ids = blocks.map((b) => b.id).sort();
      const all = await store.list(undefined, undefined, 100);
      assert.deepEqual(
        all,
        ids.map((id) => ({ id, length: 10, uploadedAt: 0 })),
      );
      const some = await store.list(ids[4], ids[9], 100);
      assert.deepEqual(
        some.map((e) => e.id),
        ids.slice(5, 10),
      );
      const first = await store.list(ids[4], undefined, 3);
      assert.deepEqual(
        first.map((e) => e.id),
        ids.slice(5, 8),
      );
      assert.deepEqual(await store.list(ids[19], undefined, 3), []);
      await store.close();
    });

    check('forgets a deleted block and accepts it again', async (fixture) => {
      const store = await fixture.open();
      const block = testBlock(1);
      const { id, data } = block;
      await store.delete(id);
      await store.put(block);
      await store.delete(id);
      await store.delete(id);
      assert.equal(await contentIn(store, id), undefined);
      assert.deepEqual(await store.has([id]), [false]);
      assert.equal((await store.stats()).blocks, 0);
      assert.deepEqual(await store.put(block), { existed: false });
      assert.deepEqual(new Uint8Array((await contentIn(store, id))!), data);
      await store.close();
    });

    check(
      'replaces a copy by a new one, which counts once and keeps the higher upload index',
      async (fixture) => {
        const store = await fixture.open();
        const block = testBlock(1);
        await store.put(block, 7);
        const before = await store.place(block.id);
        assert.deepEqual(await store.put(block, 3, true), { existed: false });
        assert.notDeepEqual(await store.place(block.id), before);
        assert.deepEqual(new Uint8Array((await contentIn(store, block.id))!), block.data);
        const [[entry], { blocks }] = [await store.stat([block.id]), await store.stats()];
        assert.deepEqual([entry?.uploadedAt, blocks], [7, 1]);
        await store.close();
      },
    );

    check('keeps the highest index with which a block was put or touched', async (fixture) => {
      const store = await fixture.open();
      const [a, b, absent] = [testBlock(1), testBlock(2), testBlock(3)];
      const index = async (): Promise<(number | undefined)[]> =>
        (await store.stat([a.id, b.id, absent.id])).map((entry) => entry?.uploadedAt);
      await store.put(a, 5);
      await store.put(b);
      assert.deepEqual(await index(), [5, 0, undefined]);
      assert.deepEqual(await store.put(a, 3), { existed: true });
      assert.deepEqual(await store.touch([a.id, b.id, absent.id], 4), [true, true, false]);
      assert.deepEqual(await index(), [5, 4, undefined]);
      await store.put(a, 2 ** 53 - 1);
      assert.deepEqual(await index(), [2 ** 53 - 1, 4, undefined]);
      const listed = await store.list(undefined, undefined, 10);
      assert.equal(listed.find((entry) => entry.id === b.id)?.uploadedAt, 4);
      await store.delete(a.id);
      await store.put(a, 1);
      assert.deepEqual(await index(), [1, 4, undefined]);
      await store.close();
    });

    check('deletes only blocks with an earlier upload index', async (fixture) => {
      const store = await fixture.open();
      const block = testBlock(1);
      const { id, data } = block;
      assert.equal(await store.delete(id, 9), 'missing');
      await store.put(block, 7);
      assert.equal(await store.delete(id, 7), 'kept');
      assert.deepEqual(new Uint8Array((await contentIn(store, id))!), data);
      await store.touch([id], 8);
      assert.equal(await store.delete(id, 8), 'kept');
      assert.equal(await store.delete(id, 9), 'deleted');
      assert.equal(await contentIn(store, id), undefined);
      await store.put(block, 9);
      assert.equal(await store.delete(id), 'deleted');
      await store.close();
    });

    check('keeps the later upload after a concurrent put and delete', async (fixture) => {
      const store = await fixture.open();
      const block = testBlock(1);
      const { id, data } = block;
      for (let round = 1; round <= 20; round++) {
        await store.put(block, 10 * round);
        await Promise.all([
          store.delete(id, 10 * round + 5),
          store.put(block, 10 * round + 5),
          store.delete(id, 10 * round + 5),
        ]);
        assert.deepEqual(new Uint8Array((await contentIn(store, id))!), data);
        assert.equal((await store.stat([id]))[0]?.uploadedAt, 10 * round + 5);
      }
      await store.close();
    });

    check('frees the space of deleted blocks and keeps the others', async (fixture) => {
      const capacityBytes = 4 * 1024 * 1024;
      const store = await fixture.open({ capacityBytes });
      const size = 64 * 1024;
      const kept = testBlocks(6, size, 1000);
      for (let round = 0; round < 6; round++) {
        const blocks = testBlocks(40, size, 40 * round);
        for (const b of blocks) await store.put(b, round);
        await store.put(kept[round]!, 77);
        await Promise.all(blocks.map((b) => store.delete(b.id, round + 1)));
        await store.reclaim();
        const stats = await store.stats();
        assert.equal(stats.blocks, round + 1);
        assert.ok(stats.fileBytes < 1024 * 1024, `${stats.fileBytes} bytes after round ${round}`);
        assert.ok(stats.availableBytes > 2.5 * 1024 * 1024, `${stats.availableBytes} bytes available`);
      }
      for (const b of kept) assert.deepEqual(new Uint8Array((await contentIn(store, b.id))!), b.data);
      assert.ok((await store.stat(kept.map((b) => b.id))).every((entry) => entry?.uploadedAt === 77));
      await store.close();
    });

    check('can be filled and emptied repeatedly', async (fixture) => {
      const store = await fixture.open({ capacityBytes: 2 * 1024 * 1024 });
      for (let round = 0; round < 4; round++) {
        const stored = [];
        for (const b of testBlocks(40, 64 * 1024, 100 * round)) {
          try {
            await store.put(b);
            stored.push(b);
          } catch (error) {
            assert.equal((error as { code: string }).code, 'no-space');
            break;
          }
        }
        assert.ok(stored.length >= 20, `${stored.length} blocks fit in round ${round}`);
        // Every second block is deleted first. The others must then be moved to free space.
        for (const parity of [0, 1]) {
          for (const [i, b] of stored.entries()) if (i % 2 === parity) await store.delete(b.id);
          await store.reclaim();
          if (parity === 0) {
            for (const [i, b] of stored.entries()) {
              if (i % 2 === 1) assert.deepEqual(new Uint8Array((await contentIn(store, b.id))!), b.data);
            }
          }
        }
      }
      assert.equal((await store.stats()).storedBytes, 0);
      await store.close();
    });

    check(
      'reports no-space when full, stays readable, and accepts blocks that still fit',
      async (fixture) => {
        const store = await fixture.open({ capacityBytes: 10_000 });
        const blocks = testBlocks(20, 1000);
        let stored = 0;
        for (const b of blocks) {
          try {
            await store.put(b);
            stored++;
          } catch (error) {
            assert.equal((error as { code: string }).code, 'no-space');
          }
        }
        assert.ok(stored >= 5 && stored <= 10, `stored ${stored}`);
        for (const b of blocks.slice(0, stored)) {
          assert.deepEqual(new Uint8Array((await contentIn(store, b.id))!), b.data);
        }
        assert.deepEqual(await store.put(blocks[0]!), { existed: true });
        await store.close();
      },
    );

    check('refuses all calls after close', async (fixture) => {
      const store = await fixture.open();
      await store.close();
      const block = testBlock(1);
      const { id } = block;
      for (const call of [
        () => store.put(block),
        () => store.get(id),
        () => store.getLeaves(id, { first: 0, count: 1, withHashes: true }),
        () => store.has([id as BlockId]),
        () => store.delete(id),
        () => store.touch([id], 1),
        () => store.stat([id]),
        () => store.reclaim(),
        () => store.list(undefined, undefined, 1),
        () => store.stats(),
      ]) {
        await assert.rejects(call, { code: 'closed' });
      }
    });
  });
}
