import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LoanPace } from '../../../../src/server/meta/leader/loan-pace.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

/** Returns a function that plays a look and a reclaim, and resolves with the reclaim's wait. */
function loans(lookMs: number): (gapsMs: readonly number[]) => Promise<number> {
  const timers = new VirtualTimers();
  const pace = new LoanPace(timers);
  return async (gapsMs) => {
    const startMs = timers.nowMs();
    pace.looked(startMs - lookMs);
    const loan = { usedMs: startMs, readers: 0 };
    const waited = pace.readersTurn(() => [loan]).then(() => timers.nowMs() - startMs);
    for (const gapMs of gapsMs) {
      await timers.advance(gapMs);
      loan.usedMs = timers.nowMs();
    }
    return await timers.resolve(waited);
  };
}

test('a reader that keeps asking gets more time where looks are slow, up to a limit', async () => {
  const waits = [];
  for (const lookMs of [3, 8, 50]) waits.push(await loans(lookMs)(Array(200).fill(1)));
  assert.deepEqual(waits, [25, 64, 100]);
});

test('a reader may pause for as long as it has been asking', async () => {
  assert.equal(await loans(20)([15]), 10);
  assert.equal(await loans(20)([5, 5, 5, 5, 15]), 35 + 30);
});

test('a holder seldom waits for a reader that waits for it, until the reader goes on by itself', async () => {
  const reclaim = loans(10);
  const waits = [];
  for (let i = 0; i < 10; i++) waits.push(await reclaim(i < 8 ? [] : [5]));
  assert.deepEqual(waits, [10, 10, 0, 0, 0, 0, 0, 0, 15, 15]);
});
