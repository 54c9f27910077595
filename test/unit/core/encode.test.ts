import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { WireWriter } from '../../../src/base/wire-writer.ts';
import { encode, encodeRow, encodeWith } from '../../../src/core/encode.ts';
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
  const write = (value: number, writer: WireWriter) => writer.uint64(value);
  const bytesOf = (value: number) => encodeWith((writer) => write(value, writer));
  assert.deepEqual(encodeRow(write, 2 ** 60), bytesOf(Number.MAX_SAFE_INTEGER));
  assert.deepEqual([...bytesOf(2 ** 60)], [...Array(8).fill(0x80), 0x10]);
});

it('rows that share memory keep their bytes', () => {
  const contents = Array.from({ length: 600 }, (_, length) => new Uint8Array(length).fill(length));
  assert.deepEqual(
    contents.map((content) => encodeRow((bytes, writer) => writer.raw(bytes), content)),
    contents,
  );
});
