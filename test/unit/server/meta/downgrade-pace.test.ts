import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DowngradePace } from '../../../../src/server/meta/leader/coherence/policy/downgrade-pace.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

/** The result plays a downgrade and an upgrade, and resolves with the wait of the upgrade. */
function downgrades(flushMs: number): (gapsMs: readonly number[]) => Promise<number> {
  const timers = new VirtualTimers();
  const pace = new DowngradePace({ timers, sharedFiles: () => 0 }, 7);
  return async (gapsMs) => {
    const startMs = timers.nowMs();
    pace.flushed(startMs - flushMs);
    const activity = { usedMs: startMs, readers: 0 };
    const waited = pace.readersSlice(() => [activity]).then(() => timers.nowMs() - startMs);
    for (const gapMs of gapsMs) {
      await timers.advance(gapMs);
      activity.usedMs = timers.nowMs();
    }
    return await timers.resolve(waited);
  };
}

test('a reader that keeps asking gets more time where flushes are slow, up to a limit', async () => {
  const waits = [];
  for (const flushMs of [3, 8, 50]) waits.push(await downgrades(flushMs)(Array(200).fill(1)));
  assert.deepEqual(waits, [25, 64, 100]);
});

test('a reader may pause for as long as it has been asking', async () => {
  assert.equal(await downgrades(20)([15]), 10);
  assert.equal(await downgrades(20)([5, 5, 5, 5, 15]), 35 + 30);
});

test('a holder seldom waits for a reader that waits for it, until the reader goes on by itself', async () => {
  const upgrade = downgrades(10);
  const waits = [];
  for (let i = 0; i < 10; i++) waits.push(await upgrade(i < 8 ? [] : [5]));
  assert.deepEqual(waits, [10, 10, 0, 0, 0, 0, 0, 0, 15, 15]);
});
