import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Deferred, deferred } from '../../../../src/base/async.ts';
import { Turns, type TurnsComponents } from '../../../../src/server/meta/leader/turns.ts';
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
    sharing: {
      wantsTurn: () => true,
      unitsOfTurn: (_: number, needed: readonly number[]) => [...new Set(needed)],
      wantedUnits: () => wanted,
      members: () => [A, B],
      turned: () => undefined,
    },
    delegations: {
      accepts: () => true,
      holderOf: (ino: number) => holders.get(ino),
      heldByOthers: (session: number, inos: number[]) =>
        inos.filter((ino) => (holders.get(ino) ?? session) !== session),
      isFree: (ino: number) => !holders.has(ino),
      recall: (inos: number[]) => Promise.all(inos.map(recall)),
      propose: async (session: number, inos: number[]) => {
        for (const ino of inos) holders.set(ino, session);
        granted.push([session, inos]);
      },
    },
  };
  return { timers, granted, wanted, giveBack, turns: new Turns(components as unknown as TurnsComponents) };
}

test('a read in a turn that meets another delegation twice gets it once', async () => {
  const { timers, granted, turns } = start();
  void turns.take(B, [HELD]);
  await timers.resolve(turns.takeForRead(A, [FREE, FREE])!);
  assert.deepEqual(granted, [[A, [FREE]]]);
  assert.equal(turns.isAwaited(FREE), false);
});

test('a turn brings a unit that has got turns during the wait', async () => {
  const { timers, granted, wanted, giveBack, turns } = start();
  void turns.take(B, [HELD]);
  await timers.resolve(turns.takeForRead(A, [FREE])!);
  wanted.push(HELD, FREE);
  await giveBack(HELD);
  await giveBack(FREE);
  assert.deepEqual(granted.slice(1), [[B, [HELD, FREE]]]);
  assert.equal(turns.isAwaited(FREE), false);
});

test('a turn that has grown ends as a whole', async () => {
  const { timers, granted, giveBack, turns } = start();
  void turns.take(B, [HELD, FREE]);
  await timers.resolve(turns.takeForRead(A, [FREE])!);
  await giveBack(HELD);
  void turns.take(A, [HELD]);
  await timers.advance(1);
  await giveBack(FREE);
  assert.deepEqual(granted.slice(1), [[B, [HELD, FREE]]]);
});
