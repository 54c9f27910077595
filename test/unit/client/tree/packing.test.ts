import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { KIB } from '../../../../src/base/limits.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { PastPacks } from '../../../../src/client/tree/packing.ts';
import { ContentCipher } from '../../../../src/content/content-cipher.ts';
import { blockOf, fetchExtents } from '../../../../src/content/extents.ts';
import { smallExtents } from '../../../../src/content/small-files.ts';
import { extentsSentBy } from '../../../../src/core/namespace/operations.ts';
import type { Extent, Op } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { BlocksMissing } from '../../../../src/ports/meta-service.ts';
import { MemoryBlockService } from '../../../support/blocks/memory-block-service.ts';
import { HistorySite } from '../../../support/meta/history-site.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

/** The first one is too small for a pack. */
const SIZES = [100, ...Array.from({ length: 20 }, () => 4 * KIB), 40 * KIB];

/** Undeletes files of `SIZES`, checks their content, and returns their extents. */
async function undeleted(site: HistorySite, blocks: MemoryBlockService): Promise<Extent[]> {
  const random = seededRandom(1);
  const contents = SIZES.map((size) => random.bytes(size));
  await site.make('/d/');
  for (const [at, content] of contents.entries()) {
    const ino = await site.commit(op.mkfile(await site.ino('/d'), `f${at}`));
    await site.commit(op.write(ino, smallExtents(blocks, content)));
  }
  await site.later();
  await site.remove('/d');
  await site.later();
  await site.historyOf(site.admin, { packer: site.admin.packerFor(blocks) }).undelete('/d');
  const all: Extent[] = [];
  for (const [at, content] of contents.entries()) {
    const { extents } = (await site.user.getChunks(await site.ino(`/d/f${at}`), 0, 1)).chunks[0]!;
    const parts = await fetchExtents({ blocks }, extents);
    assert.ok(Buffer.concat(parts.map(({ data }) => data)).equals(content));
    all.push(...extents);
  }
  return all;
}

describe('a copy of the past', () => {
  for (const cipher of [undefined, new ContentCipher(new Uint8Array(32).fill(7))]) {
    it(`puts ${cipher ? 'sealed' : 'plain'} inline content into one pack`, () =>
      HistorySite.run(async (site) => {
        const [tiny, ...others] = await undeleted(site, new MemoryBlockService(new Map(), {}, cipher));
        assert.equal(blockOf(tiny!), undefined);
        assert.ok(others.every(({ packable, inline }) => packable === true && inline.length === 0));
        assert.equal(new Set(others.map(blockOf)).size, 1);
      }));
  }

  it('keeps the content inline if the ring is full', () =>
    HistorySite.run(async (site) => {
      const blocks = new MemoryBlockService(new Map());
      blocks.put = () => Promise.reject(new FsError('ENOSPC'));
      assert.ok((await undeleted(site, blocks)).every((extent) => blockOf(extent) === undefined));
    }));

  it('gives old blocks no later index than that of their read', async () => {
    const [readAt, floor, uploadedAt] = [5, 7, 9];
    const sent: [index: number | undefined, inlineExtents: number][] = [];
    const pack = { blockId: op.block(0, 1, 2).blockId, blockLength: 4 * KIB, uploadedAt };
    const send = async (ops: readonly Op[], index?: number) => {
      sent.push([index, ops.flatMap(extentsSentBy).filter(({ inline }) => inline.length > 0).length]);
      if (index !== undefined && index < floor) throw new BlocksMissing(1);
      return { results: [], touched: [], index: 10 };
    };
    const packs = new PastPacks(
      { store: async (extents) => (extents.length > 0 ? pack : undefined) },
      send,
      readAt,
    );
    const small = op.write(2, [op.inline(0, 'x'.repeat(4 * KIB))]);
    const mixed = [small, op.write(3, [op.block(0, 9, 1)])];
    for (const ops of [mixed, mixed, [small]]) await packs.prepare(ops)(ops);
    assert.deepEqual(sent, [
      [readAt, 0],
      [undefined, 1],
      [undefined, 1],
      [uploadedAt, 0],
    ]);
  });
});
