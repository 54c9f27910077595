import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Turns, type TurnsComponents } from '../../../../src/server/meta/leader/turns.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

const [A, B] = [7, 8];
const [HELD, FREE] = [1, 2];

/** Both sessions are members everywhere. A holds a directory, and never gives it back. */
function start() {
  const timers = new VirtualTimers();
  const granted: number[][] = [];
  const components = {
    timers,
    directoryOf: () => undefined,
    sharing: {
      wantsTurn: () => true,
      unitsOfTurn: (_: number, needed: readonly number[]) => [...new Set(needed)],
      members: () => [A, B],
      turned: () => undefined,
    },
    delegations: {
      accepts: () => true,
      holderOf: (ino: number) => (ino === HELD ? A : undefined),
      heldByOthers: (session: number, inos: number[]) => inos.filter((ino) => ino === HELD && session !== A),
      isFree: (ino: number) => ino !== HELD,
      recall: (inos: number[]) => (inos.length === 0 ? Promise.resolve() : new Promise(() => undefined)),
      propose: async (_: number, inos: number[]) => void granted.push(inos),
    },
  };
  return { timers, granted, turns: new Turns(components as unknown as TurnsComponents) };
}

test('a read in a turn that meets another delegation twice gets it once', async () => {
  const { timers, granted, turns } = start();
  void turns.take(B, [HELD]);
  await timers.resolve(turns.takeForRead(A, [FREE, FREE])!);
  assert.deepEqual(granted, [[FREE]]);
  assert.equal(turns.isAwaited(FREE), false);
});
