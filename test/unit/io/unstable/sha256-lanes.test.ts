import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { afterEach, describe, it } from 'node:test';
import { BLOCK_LEAF_BYTES as LEAF } from '../../../../src/base/limits.ts';
import { hashBlock, matchesLeaves, useLeafHasher } from '../../../../src/content/block-hash.ts';
import { isRight, loadLanes } from '../../../../src/io/unstable/sha256-lanes.ts';

const CONTENT = randomBytes(65 * LEAF + 100);
const lanes = loadLanes();

describe('hashing in lanes', () => {
  afterEach(() => useLeafHasher(undefined));

  it('is there in the official builds of Node.js for x86-64', () => {
    const isOfficial = process.arch === 'x64' && !process.config.variables.node_shared_openssl;
    assert.equal(lanes !== undefined, isOfficial && process.versions.openssl.startsWith('3.'));
  });

  it('gives the identifiers of node:crypto, for each number of leaves and any alignment', () => {
    for (const leaves of [...new Array(20).keys(), 63, 64]) {
      for (const rest of [0, 1, LEAF - 1]) {
        const data = CONTENT.subarray(leaves, leaves + leaves * LEAF + rest);
        useLeafHasher(undefined);
        const expected = hashBlock(data);
        useLeafHasher(lanes);
        const { id, leafHashes } = hashBlock(data);
        assert.deepEqual([id, leafHashes], [expected.id, expected.leafHashes]);
      }
    }
  });

  it('finds a wrong bit in each lane', () => {
    useLeafHasher(lanes);
    const { leafHashes } = hashBlock(CONTENT.subarray(0, 16 * LEAF));
    const part = Buffer.from(CONTENT.subarray(2 * LEAF, 14 * LEAF));
    for (let at = LEAF - 1; at < part.length; at += LEAF) {
      assert(matchesLeaves(leafHashes, 2, part));
      part[at]! ^= 1;
      assert(!matchesLeaves(leafHashes, 2, part));
      part[at]! ^= 1;
    }
  });

  it('refuses a hasher with one wrong bit', () => {
    const flipping = (mask: number) => (data: Uint8Array, hashes: Uint8Array) => {
      hashes.set(hashBlock(data).leafHashes);
      hashes[hashes.length - 1]! ^= mask;
      return data.length / LEAF;
    };
    assert.deepEqual([isRight(flipping(0)), isRight(flipping(1))], [true, false]);
  });
});
