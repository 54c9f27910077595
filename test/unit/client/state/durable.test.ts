import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES } from '../../../../src/base/bytes.ts';
import { DurableMap, durable, durableCell, inheritedOf } from '../../../../src/client/state/durable.ts';
import { codecOf, type Kind, OPTIONAL_KIND_MIN } from '../../../../src/client/state/kinds.ts';
import { RecordStore } from '../../../../src/client/state/record-store.ts';
import { TABLES } from '../../../../src/client/state/table.ts';
import { IntentKind } from '../../../../src/gen/ringfs/v1/intents.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { WorkerMemory } from '../../../support/mount/worker-memory.ts';

const KINDS = Object.keys(IntentKind).slice(1) as Kind[];
const OTHER: Record<string, unknown> = { number: 7, boolean: true, string: 'x' };
const start = () => new WorkerMemory(new VirtualTimers());

describe('a durable object', () => {
  it('gives a successor each assignment to a plain field of each kind', () => {
    let fields = 0;
    for (const kind of KINDS) {
      const worker = start();
      const object = durable(worker.intents, kind);
      for (const [field, zero] of Object.entries(codecOf(kind).decode(EMPTY_BYTES))) {
        const value = OTHER[typeof zero];
        if (value === undefined) continue;
        Reflect.set(object, field, value);
        const found = inheritedOf(worker.afterKill().intents, kind);
        assert.deepEqual(
          [kind, field, found.map((each) => Reflect.get(each, field))],
          [kind, field, [value]],
        );
        fields++;
      }
    }
    assert.ok(fields > KINDS.length);
  });

  it('has a record only from its first change until it is freed', () => {
    const worker = start();
    const left = () => inheritedOf(worker.afterKill().intents, 'INODE').map(({ recorded }) => recorded?.ino);
    const inode = durable(worker.intents, 'INODE', { ino: 5 });
    inode.lastDirectory = 0;
    assert.deepEqual([left(), inode.recorded], [[], undefined]);
    inode.lastDirectory = 2;
    assert.deepEqual(left(), [5]);
    inode.free();
    inode.lastDirectory = 3;
    assert.deepEqual([left(), inode.lastDirectory], [[], 3]);
  });

  it('goes on in a successor, and in the successor of that', () => {
    let worker = start();
    for (let life = 1; life <= 3; life++) {
      const [losses, users] = [
        durableCell(worker.intents, 'LOSSES'),
        new DurableMap(worker.intents, 'OVERDRAFT', 'uid'),
      ];
      assert.deepEqual(
        [++losses.files, users.values().map(({ uid }) => uid)],
        [life, life === 1 ? [] : [life - 1]],
      );
      users.set(life, { bytes: 1 });
      users.delete(life - 1);
      worker = worker.afterKill();
    }
  });

  it('works without a log, and shares no value with another one', () => {
    const [a, b] = [durableCell(undefined, 'LOSSES'), durableCell(undefined, 'LOSSES')];
    a.update({ files: 1, inos: [4] });
    assert.deepEqual([a.files, a.inos, b.files, b.inos], [1, [4], 0, []]);
  });
});

describe('a kind of record', () => {
  it('that 0.3.0 lacks is stored as the result of no call', () => {
    const worker = start();
    const later = KINDS.filter((kind) => IntentKind[kind] > IntentKind.LOST_TENURES).filter(
      (kind) => IntentKind[kind] < IntentKind.CONNECTION || IntentKind[kind] > IntentKind.PAST_HANDLE,
    );
    for (const kind of later) durable(worker.intents, kind).update({});
    const stored = RecordStore.open({ memory: worker.shared.copy(), timers: worker.timers }).records();
    assert.ok(later.length > 0);
    assert.deepEqual(
      stored.map(({ kind }) => kind),
      later.map(() => IntentKind.RESULT),
    );
  });

  it('of a later release is dropped if it is optional, beside known ones that stay', () => {
    const worker = start();
    const carried = { kind: OPTIONAL_KIND_MIN + 1000, message: Uint8Array.of(1) };
    worker.intents[TABLES].of('RESULT').add({ call: 0, step: '', carried });
    durable(worker.intents, 'OVERDRAFT').bytes = 9;
    const successor = worker.afterKill();
    successor.intents.calls.resumed();
    const { intents } = successor.afterKill();
    assert.deepEqual([inheritedOf(intents, 'RESULT'), durableCell(intents, 'OVERDRAFT').bytes], [[], 9]);
  });
});
