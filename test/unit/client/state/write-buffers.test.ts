import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES } from '../../../../src/base/bytes.ts';
import type { Ino } from '../../../../src/base/ids.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { IntentLog } from '../../../../src/client/state/intent-log.ts';
import { RecordStore } from '../../../../src/client/state/record-store.ts';
import { InheritedWrites } from '../../../../src/client/state/writes.ts';
import { InodeTable } from '../../../../src/client/vfs/inode-table.ts';
import { DEFAULT_VFS_OPTIONS } from '../../../../src/client/vfs/options.ts';
import { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { TakeoverError } from '../../../../src/ports/shared-memory.ts';
import { CheckedBuffers } from '../../../support/blocks/checked-buffers.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { HeapMemory } from '../../../support/mount/heap-memory.ts';

const BLOCK = 4_096;
const FILE = 4 * BLOCK;
const NOW = { sec: 1, nsec: 0 };
const OPTIONS = { ...DEFAULT_VFS_OPTIONS, blockSizeBytes: BLOCK, dirtyBytesMax: 16 * BLOCK };

/** The first worker of a mount, or with `memory` its successor. */
function worker(inherited?: HeapMemory) {
  const [memory, timers, pool] = [inherited ?? new HeapMemory(), new VirtualTimers(), new CheckedBuffers()];
  const store = { memory, timers, sizes: { segmentBytes: BLOCK + 128, segmentsMax: 24 } };
  const log = IntentLog[inherited ? 'open' : 'create'](store);
  const inodes = new InodeTable(OPTIONS, log, pool);
  const file = (ino = 2) => inodes.ensure(ino as Ino, Attr.decode(EMPTY_BYTES));
  for (const [write, data] of new InheritedWrites(log).rest()) file(write.value.ino).restore(write, data);
  const write = (offset: number, length: number, fill: number, ino = 2) =>
    file(ino).write(offset, new Uint8Array(length).fill(fill), NOW, false);
  const runs = (ino = 2) =>
    file(ino)
      .layers()
      .flatMap(({ buffer }) => [...buffer.runs()]);
  const content = () => {
    const bytes = Buffer.alloc(2 * FILE);
    for (const { offset, data } of file().overlay(0, bytes.length).pieces) bytes.set(data, offset);
    return bytes;
  };
  return { store, memory, timers, pool, log, file, write, runs, content };
}

function streamed() {
  const first = worker();
  for (let at = BLOCK; at < FILE; at += BLOCK / 4) first.write(at, BLOCK / 4, 1 + at / 256);
  return first;
}

describe('the write buffers of an intent log', () => {
  it('are the only copy of a stream, also in a successor', () => {
    const first = streamed();
    const second = worker(first.memory.copy());
    assert.ok(second.content().equals(first.content()));
    for (const { log, runs, pool } of [first, second]) {
      // The first block has grown, so a successor joins its parts.
      const later = runs().filter(({ offset }) => offset >= 2 * BLOCK);
      assert.deepEqual(
        later.map(({ length, data }) => [length, log.buffers.has(data)]),
        Array(2).fill([BLOCK, true]),
      );
      assert.ok(pool.lent <= 1);
    }
    const copied = RecordStore.open({ ...first.store, memory: first.memory.copy() }).records();
    assert.equal(copied.filter(({ buffered }) => buffered === undefined).length, 0);
  });

  it('give a successor the writes of the last whole transaction, and are all returned', async () => {
    for (let seed = 1; seed <= 12; seed++) {
      const random = seededRandom(seed);
      let now = worker();
      const idleBytes = now.memory.bytes;
      for (let step = 1, end = 0; step <= 60; step++) {
        const offset = random.below(3) > 0 && end < FILE ? end : random.below(FILE);
        const length = 1 + random.below(random.below(3) === 0 ? 40 : BLOCK / 2);
        end = offset + length;
        const before = now.content();
        now.log.atomically(() => {
          now.write(offset, length, step);
          assert.ok(worker(now.memory.copy()).content().equals(before), `seed ${seed}, in step ${step}`);
        });
        const next = worker(now.memory.copy());
        assert.ok(next.content().equals(before.fill(step, offset, end)), `seed ${seed}, step ${step}`);
        if (random.below(8) === 0) now = next;
        if (random.below(12) === 0) now.file().dropAll();
      }
      now.file().dropAll();
      await now.timers.advance(45_000);
      assert.equal(now.pool.lent, 0);
      assert.ok(now.memory.bytes <= idleBytes, `seed ${seed}: ${now.memory.bytes} bytes`);
    }
  });

  it('are refused or unchanged after a flipped byte, a cut or a missing segment', () => {
    const { memory, content } = streamed();
    let refusals = 0;
    const check = (name: string, bytes: Uint8Array | undefined) => {
      const copy = memory.copy();
      if (bytes === undefined) copy.regions.delete(name);
      else copy.regions.set(name, bytes);
      try {
        assert.ok(worker(copy).content().equals(content()));
      } catch (error) {
        if (!(error instanceof TakeoverError)) throw error;
        refusals++;
      }
    };
    for (const [name, bytes] of memory.regions) {
      check(name, undefined);
      for (let at = 0; at < bytes.length; at += 61) {
        check(name, bytes.with(at, bytes[at]! ^ 1));
        check(name, bytes.slice(0, at));
      }
    }
    assert.ok(refusals > 300, `${refusals} refusals`);
  });

  it('leave little memory unwritten, however many streams there are', () => {
    const { write, runs } = worker();
    let spareBytes = 0;
    for (let ino = 2; ino < 42; ino++) {
      for (let at = BLOCK; at < BLOCK * 1.25; at += BLOCK / 16) write(at, BLOCK / 16, 1, ino);
      for (const { data, length } of runs(ino)) spareBytes += data.length - length;
    }
    assert.ok(spareBytes < OPTIONS.dirtyBytesMax * 0.75, `${spareBytes} bytes`);
  });
});
