import assert from 'node:assert/strict';
import { it } from 'node:test';
import { encode } from '../../../../src/client/intents/encode.ts';
import { WriteIntent } from '../../../../src/gen/ringfs/v1/intents.ts';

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
