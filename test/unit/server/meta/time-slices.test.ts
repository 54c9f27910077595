import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Deferred, deferred } from '../../../../src/base/async.ts';
import {
  TimeSlices,
  type TimeSlicesComponents,
} from '../../../../src/server/meta/leader/coherence/time-slices.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

const [A, B, C] = [7, 8, 9];
const [HELD, FREE] = [1, 2];

/** All sessions are members everywhere. A holds a directory, until the test gives it back. */
function start() {
  const timers = new VirtualTimers();
  const granted: [session: number, inos: number[]][] = [];
  const wanted: number[] = [];
  const holders = new Map([[HELD, A]]);
  const holds = new Map<number, number>();
  const recalls = new Map<number, Deferred<void>>();
  const recall = (ino: number) => {
    if (!recalls.has(ino)) recalls.set(ino, deferred());
    return recalls.get(ino)!.promise;
  };
  const giveBack = async (ino: number) => {
    holders.delete(ino);
    recalls.get(ino)?.resolve();
    recalls.delete(ino);
    await timers.advance(1);
  };
  const components = {
    timers,
    directoryOf: () => undefined,
    counters: { timeSlices: 0 },
    takesSlices: () => true,
    policy: {
      wantsSlice: () => true,
      sliceMs: () => 50,
      furtherUnits: () => wanted,
      members: () => [A, B, C],
      observe: () => undefined,
    },
    delegations: {
      announced: () => Promise.resolve(),
      holderOf: (ino: number) => holders.get(ino),
      heldByOthers: (session: number, inos: number[]) =>
        inos.filter((ino) => (holders.get(ino) ?? session) !== session),
      isFree: (ino: number) => !holders.has(ino),
      recall: (inos: number[], holdMs: number) => {
        for (const ino of inos) if (!recalls.has(ino)) holds.set(ino, holdMs);
        return Promise.all(inos.map(recall));
      },
    },
    admission: {
      accepts: () => true,
      admitGrant: async (session: number, inos: number[]) => {
        for (const ino of inos) holders.set(ino, session);
        granted.push([session, inos]);
      },
    },
  };
  return {
    timers,
    holders,
    holds,
    granted,
    wanted,
    giveBack,
    slices: new TimeSlices(components as unknown as TimeSlicesComponents),
  };
}

test('a read in a slice that meets another delegation twice gets it once', async () => {
  const { timers, granted, slices } = start();
  void slices.take(B, [HELD]);
  await timers.resolve(slices.takeForRead(A, [FREE, FREE])!);
  assert.deepEqual(granted, [[A, [FREE]]]);
  assert.equal(slices.isAwaited(FREE), false);
});

test('a slice brings a unit that has got slices during the wait', async () => {
  const { timers, granted, wanted, giveBack, slices } = start();
  void slices.take(B, [HELD]);
  await timers.resolve(slices.takeForRead(A, [FREE])!);
  wanted.push(HELD, FREE);
  await giveBack(HELD);
  await giveBack(FREE);
  assert.deepEqual(granted.slice(1), [[B, [HELD, FREE]]]);
  assert.equal(slices.isAwaited(FREE), false);
});

for (const waiters of [[B], [B, C]]) {
  test(`a slice that has grown ends as a whole, with ${waiters.length} waiters`, async () => {
    const { timers, granted, giveBack, slices } = start();
    for (const waiter of waiters) void slices.take(waiter, [HELD, FREE]);
    await timers.resolve(slices.takeForRead(A, [FREE])!);
    await giveBack(HELD);
    void slices.take(A, [HELD]);
    await timers.advance(1);
    await giveBack(FREE);
    assert.deepEqual(granted.slice(1), [[B, [HELD, FREE]]]);
  });
}

test('a holder that waits for its next slice keeps no rest of the last one', async () => {
  const { timers, holders, holds, slices } = start();
  holders.set(FREE, B);
  void slices.take(A, [FREE]);
  void slices.take(C, [HELD]);
  await timers.advance(1);
  assert.deepEqual([holds.get(FREE), holds.get(HELD)], [50, 0]);
});
