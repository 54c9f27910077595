import assert from 'node:assert/strict';
import { it } from 'node:test';
import { encode, encodeWith } from '../../../src/core/encode.ts';
import { WriteIntent } from '../../../src/gen/ringfs/v1/intents.ts';

it('messages have the bytes of the plain encoder, also after an error and later messages', () => {
  const write = (sec: number): WriteIntent => ({
    ino: 1,
    order: Math.abs(sec),
    mtime: { sec, nsec: 1 },
    clearSuidSgid: true,
    tenures: [],
  });
  const writes = [0, 127, 128, -1, 2 ** 31, 2 ** 32 - 1, 2 ** 32, -(2 ** 40), Number.MAX_SAFE_INTEGER].map(
    write,
  );
  assert.throws(() => encode(WriteIntent, write(0.5)));
  assert.deepEqual(
    writes.map((each) => encode(WriteIntent, each)),
    writes.map((each) => WriteIntent.encode(each).finish()),
  );
});

it('a message may be encoded inside another one', () => {
  const bytes = encodeWith((outer) =>
    outer
      .uint64(1)
      .bytes(encodeWith((inner) => inner.uint64(2)))
      .uint64(3),
  );
  assert.deepEqual([...bytes], [1, 1, 2, 3]);
});

it('only the message that asks for it saturates large numbers', () => {
  const bytesOf = (value: number, saturates?: boolean) =>
    encodeWith((writer) => writer.uint64(value), saturates);
  assert.deepEqual(bytesOf(2 ** 60, true), bytesOf(Number.MAX_SAFE_INTEGER));
  assert.deepEqual([...bytesOf(2 ** 60)], [...Array(8).fill(0x80), 0x10]);
});
