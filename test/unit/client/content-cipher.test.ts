import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { toHex } from '../../../src/base/bytes.ts';
import { BLOCK_LEAF_BYTES, BLOCK_SIZE_BYTES_MAX } from '../../../src/base/limits.ts';
import { ContentCipher } from '../../../src/content/content-cipher.ts';

const cipher = new ContentCipher(Uint8Array.from({ length: 32 }, (_, i) => i));
const bytes = (length: number, seed = 1): Uint8Array =>
  Uint8Array.from({ length }, (_, i) => (i * 31 + seed * 17 + (i >> 8)) & 0xff);

/** The share of bytes that differ. For random bytes it is 255/256. */
function difference(a: Uint8Array, b: Uint8Array): number {
  let count = 0;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) count++;
  return count / a.length;
}

describe('encrypted blocks', () => {
  it('stay as they are, because old blocks must be readable', () => {
    assert.equal(
      toHex(cipher.encrypt(new TextEncoder().encode('ringfs')).subarray(0, 64)),
      '806524bc9367bb0fa715291b43f4fdf902c2c799416a8b0bc941853919e8ababd7e0c4bbd4fa15d32a2789b844750bdd6b5e6b61c97aceded45bd036088d0560',
    );
    const sealed = cipher.encrypt(bytes(BLOCK_LEAF_BYTES + 100));
    assert.equal(
      createHash('sha256').update(sealed).digest('hex'),
      'f76dd437f3eb8c02e5e5a5fc79a1582bc2f821b5d1a9796eff8797a6eb935af1',
    );
  });

  it('give back their content, as a whole and leaf by leaf', () => {
    const lengths = fc.oneof(fc.integer({ min: 1, max: 200 }), fc.integer({ min: 1, max: 200_000 }));
    fc.assert(
      fc.property(lengths, fc.integer({ min: 0, max: 255 }), (length, seed) => {
        const content = bytes(length, seed);
        const block = cipher.encrypt(content);
        assert.equal(block.length, ContentCipher.lengthOf(length));
        assert.ok(block.length >= length && block.length < length + 64);
        assert.deepEqual(cipher.decrypt(0, block).subarray(0, length), content);
        const leaf = Math.floor((length - 1) / BLOCK_LEAF_BYTES);
        const part = cipher.decrypt(leaf, block.subarray(leaf * BLOCK_LEAF_BYTES));
        assert.deepEqual(
          part.subarray(0, length - leaf * BLOCK_LEAF_BYTES),
          content.subarray(leaf * BLOCK_LEAF_BYTES),
        );
        // A repair encrypts what was read, which ends with the zeros.
        assert.deepEqual(cipher.encrypt(cipher.decrypt(0, block)), block);
      }),
      { numRuns: 200 },
    );
    assert.equal(ContentCipher.lengthOf(BLOCK_SIZE_BYTES_MAX), BLOCK_SIZE_BYTES_MAX);
  });

  it('differ everywhere if one bit of the leaf, its place or the key differs', () => {
    const content = bytes(BLOCK_LEAF_BYTES);
    const block = cipher.encrypt(content);
    for (const at of [0, 31, 32, 5_000, BLOCK_LEAF_BYTES - 1]) {
      const changed = Uint8Array.from(content);
      changed[at]! ^= 1;
      const other = cipher.encrypt(changed);
      assert.ok(difference(block, other) > 0.99, `byte ${at}`);
      assert.ok(difference(block.subarray(0, 32), other.subarray(0, 32)) > 0.8, `head, byte ${at}`);
    }
    const twice = cipher.encrypt(Uint8Array.from([...content, ...content]));
    assert.ok(difference(twice.subarray(0, BLOCK_LEAF_BYTES), twice.subarray(BLOCK_LEAF_BYTES)) > 0.99);
    assert.ok(difference(block, new ContentCipher(new Uint8Array(32)).encrypt(content)) > 0.99);
  });

  it('look random, also if the content is all zeros', () => {
    const block = cipher.encrypt(new Uint8Array(BLOCK_LEAF_BYTES));
    const counts = new Uint32Array(256);
    for (const byte of block) counts[byte]!++;
    assert.ok(Math.min(...counts) > 170 && Math.max(...counts) < 350, `${counts.join()}`);
  });
});
