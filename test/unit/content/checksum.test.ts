import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as zlib from 'node:zlib';
import { seededRandom } from '../../../src/base/random.ts';
import { crc32 } from '../../../src/content/checksum.ts';

describe('crc32', () => {
  it('has the check value of the CRC catalogue', () => {
    assert.equal(crc32(new TextEncoder().encode('123456789')), 0xcbf43926);
  });

  it('is not changed by an empty part', () => {
    const data = Uint8Array.of(1, 2, 3);
    assert.equal(crc32(data, new Uint8Array(new ArrayBuffer(0))), crc32(data));
  });

  it('is that of zlib for every length, wherever the bytes are divided', () => {
    const random = seededRandom(1);
    for (let length = 0; length <= 100; length++) {
      const data = random.bytes(length);
      const expected = zlib.crc32(data);
      assert.equal(crc32(data), expected, `${length} bytes`);
      const cut = random.below(length + 1);
      assert.equal(
        crc32(data.subarray(0, cut), data.subarray(cut)),
        expected,
        `${length} bytes, cut at ${cut}`,
      );
    }
  });
});
