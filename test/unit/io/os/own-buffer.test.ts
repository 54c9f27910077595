import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { KIB, MIB } from '../../../../src/base/limits.ts';
import { freeBuffer } from '../../../../src/io/os/own-buffer.ts';

describe('freeing a received message', () => {
  it('empties a large one, if this Node.js can', () => {
    const message = Buffer.allocUnsafe(MIB + 60);
    freeBuffer(message.subarray(60));
    assert.equal(message.length, 'transfer' in ArrayBuffer.prototype ? 0 : MIB + 60);
  });

  it('leaves a buffer alone that may have other messages', () => {
    for (const [bytes, length] of [
      [64 * KIB, 64 * KIB - 60],
      [MIB, MIB / 2],
    ] as const) {
      const chunk = Buffer.allocUnsafe(bytes);
      freeBuffer(chunk.subarray(0, length));
      assert.equal(chunk.length, bytes);
    }
  });
});
