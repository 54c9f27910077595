import assert from 'node:assert/strict';
import { it } from 'node:test';
import { EMPTY_BYTES } from '../../../../src/base/bytes.ts';
import type { Ino } from '../../../../src/base/ids.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { IntentLog } from '../../../../src/client/state/intent-log.ts';
import { RecordStore } from '../../../../src/client/state/record-store.ts';
import { TABLES } from '../../../../src/client/state/table.ts';
import { InodeState } from '../../../../src/client/vfs/inode-state.ts';
import { WriteMemory } from '../../../../src/content/write-memory.ts';
import { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { HeapMemory } from '../../../support/mount/heap-memory.ts';

it('each slice has the records of exactly its bytes, also if a flush divides a window', () => {
  for (let seed = 1; seed <= 10; seed++) {
    const random = seededRandom(seed);
    const store = {
      memory: new HeapMemory(),
      timers: new VirtualTimers(),
      sizes: { segmentBytes: 65_536, segmentsMax: 99 },
    };
    const intents = IntentLog.create(store);
    const state = new InodeState(2 as Ino, Attr.decode(EMPTY_BYTES), 1_024, 1, new WriteMemory(), intents);
    for (let i = 1; i <= 4_000; i++) {
      const data = new Uint8Array(1 + random.below(i % 900 === 0 ? 2_500 : 16)).fill(1 + (i % 255));
      state.write(random.below(20_000), data, { sec: i, nsec: 0 }, false);
    }
    state.freezeAll();
    assert.ok(state.slices.length > 1);
    const table = IntentLog.open({ ...store, memory: store.memory.copy() })[TABLES].of('WRITE');
    const writes = table.inherited().sort((a, b) => a.value.order - b.value.order);
    assert.equal(state.slices.flatMap(({ records }) => records).length, writes.length);
    for (const { buffer, records } of state.slices) {
      const ids = new Set(records.map(({ id }) => id));
      const [recorded, written] = [Buffer.alloc(25_000), Buffer.alloc(25_000)];
      for (const { record, value } of writes) {
        if (ids.has(record.id)) recorded.set(table.payloadOf(record), value.offset);
      }
      for (const { offset, data } of buffer.pieces(0, written.length)) written.set(data, offset);
      assert.ok(recorded.equals(written), `seed ${seed}`);
    }
    state.dropAll();
    assert.deepEqual(RecordStore.open(store).records(), []);
  }
});

it('a failed change of attributes leaves the writes as their records have them, also after a flush has begun', () => {
  const state = new InodeState(2 as Ino, Attr.decode(EMPTY_BYTES), 1_024, 1, new WriteMemory());
  state.write(0, Uint8Array.of(1), { sec: 1, nsec: 0 }, true);
  const undo = state.precedeWrites({ mtime: { sec: 41, nsec: 0 }, setsMode: true });
  state.freezeAll();
  undo();
  assert.deepEqual(
    state.slices.map(({ mtime, clearSuidSgid }) => [mtime.sec, clearSuidSgid]),
    [[1, true]],
  );
});
