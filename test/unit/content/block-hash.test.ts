import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { describe, it } from 'node:test';
import { BLOCK_LEAF_BYTES, BLOCK_SIZE_BYTES_MAX } from '../../../src/base/limits.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { hashBlock, leafHashesBytes, matchesLeaves, provesBlock } from '../../../src/content/block-hash.ts';

const sha256 = (...parts: readonly Uint8Array[]): Buffer => {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(part);
  return hash.digest();
};

/** The identifier by the words of FORMAT.md. */
function described(data: Uint8Array): string {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(data.length);
  const leaves: Buffer[] = [];
  for (let at = 0; at === 0 || at < data.length; at += 65_536) {
    leaves.push(sha256(data.subarray(at, at + 65_536)));
  }
  return sha256(Buffer.from('ringfs.block'), length, ...leaves).toString('hex');
}

const block = (length: number): Uint8Array => Buffer.alloc(length, seededRandom(length).bytes(999));

describe('the hash of a block', () => {
  it('is the one of FORMAT.md', () => {
    for (const length of [0, 1, 65_535, 65_536, 65_537, 200_000, BLOCK_SIZE_BYTES_MAX]) {
      const { id, leafHashes } = hashBlock(block(length));
      assert.equal(id, described(block(length)), String(length));
      assert.equal(leafHashes.length, leafHashesBytes(length));
    }
    // A known value: this must not change without a new format version.
    const known = 'd7a9bacf16aad1b1649eca1f6c621ba485788acf80820b0c89c4420dc1639f44';
    assert.equal(hashBlock(Buffer.from('RingFS')).id, known);
  });

  it('proves leaves without the rest of the block', () => {
    const data = block(5 * BLOCK_LEAF_BYTES + 7);
    const { id, leafHashes } = hashBlock(data);
    assert.ok(provesBlock(id, data.length, leafHashes));
    assert.ok(!provesBlock(id, data.length - 1, leafHashes), 'another length');
    assert.ok(!provesBlock(id, data.length, leafHashes.subarray(0, -32)), 'a hash is missing');
    const forged = Uint8Array.from(leafHashes);
    forged[40]! ^= 1;
    assert.ok(!provesBlock(id, data.length, forged));

    const part = data.slice(2 * BLOCK_LEAF_BYTES, 4 * BLOCK_LEAF_BYTES);
    assert.ok(matchesLeaves(leafHashes, 2, part));
    assert.ok(!matchesLeaves(leafHashes, 1, part), 'other leaves');
    assert.ok(matchesLeaves(leafHashes, 5, data.subarray(5 * BLOCK_LEAF_BYTES)), 'the short last leaf');
    part[BLOCK_LEAF_BYTES + 5]! ^= 1;
    assert.ok(!matchesLeaves(leafHashes, 2, part), 'one flipped bit');
  });
});
