import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compressSync } from 'snappy';
import { BLOCK_LEAF_BYTES, BLOCK_SIZE_BYTES_MAX } from '../../../src/base/limits.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { decodeBlockSync } from '../../../src/content/block-coding.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import {
  decompressed,
  putRequest,
  receivedContent,
  storedContent,
  withCompressed,
} from '../../../src/content/compressed-block.ts';
import type { HashedBlock } from '../../../src/ports/block-store.ts';
import { compressibleBlock } from '../../support/blocks/test-blocks.ts';

const receivedBlock = (message: Parameters<typeof receivedContent>[0]): HashedBlock | undefined =>
  decodeBlockSync(receivedContent(message));

describe('the compressed form of a block', () => {
  it('is the one of FORMAT.md', () => {
    const data = Buffer.alloc(BLOCK_LEAF_BYTES + 1000, 'RingFS ');
    data.set(seededRandom(1).bytes(1000), BLOCK_LEAF_BYTES);
    const first = compressSync(data.subarray(0, BLOCK_LEAF_BYTES));
    const ends = Buffer.alloc(8);
    ends.writeUInt32LE(first.length, 0);
    ends.writeUInt32LE(first.length + 1000, 4);
    // Random bytes get no shorter, so the second leaf is stored as it is.
    const bytes = Buffer.concat([ends, first, data.subarray(BLOCK_LEAF_BYTES)]);
    assert.deepEqual(withCompressed(data).compressed, new Uint8Array(bytes));
    assert.ok(data.equals(decompressed({ bytes, length: data.length })!));
  });

  it('returns the content of any length', () => {
    for (const length of [0, 1, 300, 65_535, 65_536, 65_537, 300_000, BLOCK_SIZE_BYTES_MAX]) {
      const block = compressibleBlock(length, length);
      const small = block.compressed !== undefined;
      assert.equal(small, length >= 300, `${length} bytes`);
      if (small) assert.ok(block.compressed.length < 0.75 * length, `${length} bytes`);
      const put = putRequest(storedContent(block), { blockId: new Uint8Array(32), replicate: true });
      const found = receivedBlock(put.value);
      assert.equal(found?.id, block.id);
      assert.ok(Buffer.from(block.data).equals(found.data));
    }
  });

  it('is not used where it saves little', () => {
    const random = seededRandom(4).bytes(300_000);
    assert.equal(withCompressed(random).compressed, undefined);
    // A leaf in the middle is like all others here, but the block as a whole is not.
    random.fill(0, 2 * BLOCK_LEAF_BYTES, 2 * BLOCK_LEAF_BYTES + 30_000);
    assert.equal(withCompressed(random).compressed, undefined);
  });

  it('refuses damaged bytes, or names another block, and allocates no more than the content', () => {
    const random = seededRandom(6);
    const { id, compressed, data } = compressibleBlock(5, 200_000);
    const { length } = data;
    let refused = 0;
    for (let i = 0; i < 3000; i++) {
      const bytes = Uint8Array.from(compressed!);
      // The ends and the first bytes of a leaf are where lengths stand.
      const at = random.below(i % 2 === 0 ? 30 : bytes.length);
      bytes[at] = bytes[at]! ^ (1 + random.below(255));
      const found = decodeBlockSync({ bytes: bytes.subarray(0, bytes.length - random.below(3)), length });
      if (found === undefined) refused++;
      else {
        assert.ok(found.data.length === length && (found.id !== id || Buffer.from(data).equals(found.data)));
      }
    }
    assert.ok(refused > 1000, String(refused));
    for (const bytes of [new Uint8Array(0), new Uint8Array(4), new Uint8Array(300)]) {
      assert.equal(decompressed({ bytes, length: BLOCK_SIZE_BYTES_MAX }), undefined);
    }
    const short = Buffer.from('short');
    const longer = Buffer.concat([Buffer.from([compressSync(short).length, 0, 0, 0]), compressSync(short)]);
    assert.equal(receivedBlock({ data: longer, length: short.length }), undefined, 'longer than the content');
    assert.equal(receivedBlock({ data: Buffer.from('x') })?.id, hashBlock(Buffer.from('x')).id);
  });
});
