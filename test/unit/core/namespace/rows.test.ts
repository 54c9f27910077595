import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { RECLAIM_KEY } from '../../../../src/core/namespace/keys.ts';
import * as rows from '../../../../src/core/namespace/rows.ts';
import type { RowCodec } from '../../../../src/core/namespace/types.ts';
import { ReclaimRow } from '../../../../src/gen/ringfs/v1/rows.ts';
import { NamespaceMachine } from '../../../support/namespace/namespace-machine.ts';
import { blockId } from '../../../support/namespace/namespace-ops.ts';

const HIGHEST = Number.MAX_SAFE_INTEGER;

/** A message with `value` in every numeric field that an empty message has. */
function filled(codec: RowCodec<object>, value: number): object {
  const empty = codec.decode(new Uint8Array(0));
  const narrow = new Set([
    'mode',
    'nlink',
    'uid',
    'gid',
    'rdev',
    'kind',
    'type',
    'index',
    'length',
    'replicas',
    'formatVersion',
    'lockBuckets',
    'snapshots',
    'schedules',
    'everySeconds',
    'keep',
    'keepSeconds',
    'tier',
    'size',
    'dataFragments',
    'lastId',
    'role',
  ]);
  const signed = /Sec$|Nsec$/;
  return Object.fromEntries(
    Object.entries(empty).map(([name, old]: [string, unknown]) =>
      typeof old === 'number' && !narrow.has(name) && !signed.test(name) ? [name, value] : [name, old],
    ),
  );
}

describe('stored rows', () => {
  const codecs = Object.entries(rows).filter(([, value]) => typeof value !== 'function');
  for (const [name, codec] of codecs as [string, RowCodec<object>][]) {
    it(`a written row can be read: ${name}`, () => {
      const numbers = fc.oneof(fc.constantFrom(0, 1, HIGHEST, 2 ** 53, 2 ** 54, 2 ** 60), fc.maxSafeNat());
      fc.assert(
        fc.property(numbers, (value) => {
          const read = codec.decode(codec.encode(filled(codec, value)));
          assert.deepEqual(read, codec.decode(codec.encode(filled(codec, Math.min(value, HIGHEST)))));
        }),
        { seed: 5, numRuns: 50 },
      );
    });
  }

  it('a number that an earlier version wrote too large is read as the maximum', () => {
    const bytes = ReclaimRow.encode({
      floor: 1,
      droppedBlocks: 2,
      droppedBytes: 2 ** 53,
      version: 3,
    }).finish();
    assert.throws(() => ReclaimRow.decode(bytes), /MAX_SAFE_INTEGER/);
    assert.deepEqual(rows.RECLAIM.decode(bytes), {
      floor: 1,
      droppedBlocks: 2,
      droppedBytes: HIGHEST,
      version: 3,
    });
  });

  it('garbage collection continues after 9 PB', () => {
    const machine = new NamespaceMachine({ cacheBytesMax: 0 });
    const row = { floor: 1, droppedBlocks: 2 ** 31, droppedBytes: HIGHEST - 1000, version: 1 };
    machine.store.writeSync([{ type: 'put', key: RECLAIM_KEY, value: rows.RECLAIM.encode(row) }]);
    const id = blockId('x');
    machine.apply({
      body: { $case: 'condemnBlocks', value: { copies: [{ blockId: id, length: 4096, uploadedAt: 1 }] } },
    });
    machine.apply({ body: { $case: 'markBlocks', value: { blocks: [{ blockId: id, condemnedAt: 1 }] } } });
    machine.apply({ body: { $case: 'dropBlocks', value: { blocks: [{ blockId: id, markedAt: 2 }] } } });
    const stored = rows.RECLAIM.decode(machine.store.getSync(RECLAIM_KEY)!);
    assert.deepEqual(stored, { floor: 2, droppedBlocks: 2 ** 31 + 1, droppedBytes: HIGHEST, version: 3 });
  });
});

it('a stamp is read apart from the fields behind it', () => {
  const stamp = { born: HIGHEST, kept: 2 ** 32, noted: 300, notedAttributes: true };
  for (const ino of [0, 5]) {
    const attr = { ...rows.ATTR.decode(new Uint8Array(0)), ino, hasXattrs: ino > 0, ...stamp };
    assert.deepEqual(rows.ATTR.decode(rows.ATTR.encode(attr)), attr);
  }
});
