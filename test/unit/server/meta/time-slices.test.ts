import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Deferred, deferred } from '../../../../src/base/async.ts';
import {
  TimeSlices,
  type TimeSlicesComponents,
} from '../../../../src/server/meta/leader/coherence/time-slices.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

const [A, B] = [7, 8];
const [HELD, FREE] = [1, 2];

/** Both sessions are members everywhere. A holds a directory, until the test gives it back. */
function start() {
  const timers = new VirtualTimers();
  const granted: [session: number, inos: number[]][] = [];
  const wanted: number[] = [];
  const holders = new Map([[HELD, A]]);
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
      members: () => [A, B],
      observe: () => undefined,
    },
    delegations: {
      announced: () => Promise.resolve(),
      holderOf: (ino: number) => holders.get(ino),
      heldByOthers: (session: number, inos: number[]) =>
        inos.filter((ino) => (holders.get(ino) ?? session) !== session),
      isFree: (ino: number) => !holders.has(ino),
      recall: (inos: number[]) => Promise.all(inos.map(recall)),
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

test('a slice that has grown ends as a whole', async () => {
  const { timers, granted, giveBack, slices } = start();
  void slices.take(B, [HELD, FREE]);
  await timers.resolve(slices.takeForRead(A, [FREE])!);
  await giveBack(HELD);
  void slices.take(A, [HELD]);
  await timers.advance(1);
  await giveBack(FREE);
  assert.deepEqual(granted.slice(1), [[B, [HELD, FREE]]]);
});
