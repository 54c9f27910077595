import assert from 'node:assert/strict';
import { it } from 'node:test';
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';
import fc from 'fast-check';
import { WireReader } from '../../../src/base/wire-reader.ts';
import { WireWriter } from '../../../src/base/wire-writer.ts';

/** The library is the model: the same bytes, the same values, and the same refusals. */

const NUMBERS = ['uint32', 'int32', 'uint64', 'int64', 'sint64', 'double'] as const;
const EDGES = Array.from({ length: 65 }, (_, bits) => [2 ** bits - 1, 2 ** bits, -(2 ** bits)]).flat();

function outcome<T>(run: () => T): T | 'refused' {
  try {
    return run();
  } catch {
    return 'refused';
  }
}

it('numbers are written as the library writes them', () => {
  const others = fc.sample(fc.oneof(fc.maxSafeInteger(), fc.nat()), { seed: 1, numRuns: 200 });
  for (const kind of NUMBERS) {
    for (const value of [...EDGES, ...others, -0, 0.5, Number.NaN, Number.POSITIVE_INFINITY]) {
      assert.deepEqual(
        outcome(() => new WireWriter().bool(true)[kind](value).finish()),
        outcome(() => new BinaryWriter().bool(true)[kind](value).finish()),
        `${kind} ${value}`,
      );
    }
  }
});

it('nested messages of any length are written as the library writes them', () => {
  const lengths = [...Array(270).keys(), ...Array.from({ length: 30 }, (_, i) => 16_360 + i), 2 ** 21];
  for (const length of lengths) {
    const content = Uint8Array.from({ length }, (_, i) => i);
    const write = (writer: WireWriter | BinaryWriter): Uint8Array =>
      writer.fork().fork().raw(content).join().join().fork().string('größe').bytes(content).join().finish();
    assert.equal(Buffer.compare(write(new WireWriter()), write(new BinaryWriter())), 0, `${length}`);
  }
});

it('any bytes are read as the library reads them, if the number is safe', () => {
  const byte = fc.oneof(fc.constantFrom(0, 1, 7, 8, 15, 16, 0x80, 0xff, 0xff), fc.nat(255));
  const random = fc.sample(fc.array(byte, { maxLength: 12 }), { seed: 1, numRuns: 500 });
  const edges = EDGES.filter((edge) => Math.abs(edge) < 2 ** 63).map((edge) =>
    new BinaryWriter().int64(edge).finish(),
  );
  for (const bytes of [...edges, ...random.map((each) => Uint8Array.from(each))]) {
    const same = (read: (reader: WireReader | BinaryReader) => unknown): void => {
      const result = (reader: WireReader | BinaryReader) =>
        outcome(() => {
          const value = read(reader);
          if (typeof value !== 'bigint') return [value, reader.pos];
          assert.ok(Number.isSafeInteger(Number(value)));
          return [Number(value), reader.pos];
        });
      assert.deepEqual(result(new WireReader(bytes)), result(new BinaryReader(bytes)), bytes.join());
    };
    for (const kind of [...NUMBERS, 'bool', 'bytes', 'string'] as const) same((reader) => reader[kind]());
    for (let wireType = 0; wireType < 8; wireType++) same((reader) => void reader.skip(wireType));
  }
});
