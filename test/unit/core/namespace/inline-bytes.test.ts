import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { INLINE_BYTES_MAX } from '../../../../src/base/limits.ts';
import { joinInline } from '../../../../src/core/namespace/inline-bytes.ts';

describe('inline bytes that are joined', () => {
  it('never change, whichever of their versions grows next', () => {
    const steps = fc.array(fc.tuple(fc.nat(3), fc.uint8Array({ minLength: 1, maxLength: 5 })), {
      size: 'medium',
    });
    const property = fc.property(steps, (all) => {
      const versions: [Uint8Array, number[]][] = [[Uint8Array.of(1), [1]]];
      for (const [back, tail] of all) {
        const [bytes, expected] = versions[Math.max(0, versions.length - 1 - back)]!;
        versions.push([joinInline(bytes, tail), [...expected, ...tail]]);
      }
      for (const [bytes, expected] of versions) assert.deepEqual([...bytes], expected);
    });
    fc.assert(property);
  });

  it('are copied a few times while a log fills them, also if each line is joined twice', () => {
    const memories = new Set<ArrayBufferLike>();
    for (let log: Uint8Array = new Uint8Array(128); log.length < INLINE_BYTES_MAX; ) {
      const line = new Uint8Array(128);
      memories.add(joinInline(log, line).buffer);
      log = joinInline(log, line);
      memories.add(log.buffer);
    }
    assert.ok(memories.size <= 9, `${memories.size} copies for 255 lines`);
  });
});
