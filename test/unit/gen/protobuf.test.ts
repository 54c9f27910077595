import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BinaryReader as FullReader, BinaryWriter as FullWriter } from '@bufbuild/protobuf/wire';
import fc from 'fast-check';
import { BinaryReader, BinaryWriter } from '../../../src/gen/protobuf.ts';

const SCALARS = ['uint32', 'int32', 'uint64', 'int64', 'sint64', 'double'] as const;
const TYPES = [...SCALARS, 'bool', 'bytes', 'string'] as const;

type Writer = BinaryWriter | FullWriter;
type Step = (writer: Writer) => unknown;

const nearPowers = fc
  .tuple(fc.nat(65), fc.integer({ min: -2, max: 2 }), fc.boolean())
  .map(([power, offset, negative]) => (negative ? -1 : 1) * 2 ** power + offset);
const numbers = fc.oneof(nearPowers, fc.nat(), fc.maxSafeNat(), fc.constantFrom(0.5, -0, Number.NaN));
const texts = fc.oneof(fc.string({ maxLength: 200, size: 'max' }), fc.string({ unit: 'binary' }));
const lengths = fc.oneof(fc.nat(140), fc.integer({ min: 16_370, max: 16_390 }));

const { step } = fc.letrec<{ step: Step }>((tie) => ({
  step: fc.oneof(
    { maxDepth: 3 },
    fc.tuple(fc.constantFrom(...SCALARS), numbers).map<Step>(
      ([type, value]) =>
        (w) =>
          w[type](value),
    ),
    fc.boolean().map<Step>((value) => (w) => w.bool(value)),
    texts.map<Step>((value) => (w) => w.string(value)),
    lengths.map<Step>((length) => (w) => w.bytes(new Uint8Array(length).fill(length))),
    fc.array(tie('step'), { maxLength: 4 }).map<Step>((steps) => (w) => {
      w.fork();
      for (const inner of steps) inner(w);
      w.join();
    }),
  ),
}));

function outcome(work: () => unknown): unknown {
  try {
    return work();
  } catch (error) {
    return (error as Error).message;
  }
}

describe('protobuf, compared with @bufbuild/protobuf', () => {
  it('writes the same bytes, and refuses the same values', () => {
    const property = fc.property(fc.array(step, { maxLength: 4 }), (steps) => {
      const written = (writer: Writer): unknown =>
        outcome(() => {
          for (const each of steps) each(writer);
          return Buffer.from(writer.finish());
        });
      assert.deepEqual(written(new BinaryWriter()), written(new FullWriter()));
    });
    fc.assert(property, { numRuns: 500 });
  });

  it('reads the same values from any bytes, and refuses the same bytes', () => {
    const encoded = step.map((write) => {
      const writer = new FullWriter();
      outcome(() => write(writer));
      return writer.finish();
    });
    const inputs = fc.oneof(fc.uint8Array({ maxLength: 12 }), encoded);
    const property = fc.property(inputs, fc.nat(2), (whole, cut) => {
      const bytes = whole.subarray(0, whole.length - cut);
      for (const type of TYPES) {
        const read = (reader: BinaryReader | FullReader): unknown =>
          outcome(() => {
            const value = reader[type]();
            return [typeof value === 'bigint' ? Number(value) : value, reader.pos];
          });
        assert.deepEqual(read(new BinaryReader(bytes)), read(new FullReader(bytes)), type);
      }
    });
    fc.assert(property, { numRuns: 500 });
  });

  it('keeps the bytes of writers apart that work at the same time', () => {
    new BinaryWriter().uint32(9).finish();
    const [outer, inner] = [new BinaryWriter().uint32(1), new BinaryWriter().uint32(2)];
    const first = inner.finish();
    const second = new BinaryWriter().uint32(3).finish();
    assert.deepEqual([...outer.uint32(4).finish(), ...first, ...second], [1, 4, 2, 3]);
  });
});
