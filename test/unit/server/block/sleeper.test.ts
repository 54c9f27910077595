import assert from 'node:assert/strict';
import { it } from 'node:test';
import { SystemTimers } from '../../../../src/io/os/system-timers.ts';
import { Sleeper } from '../../../../src/server/block/sleeper.ts';
import { settle } from '../../../support/clock/virtual-timers.ts';

const DAY_MS = 24 * 3_600_000;

it('a sleeper waits for a delay that is too long for a timer', async () => {
  const sleeper = new Sleeper(new SystemTimers());
  // The pause after a walk of three days.
  const sleep = sleeper.sleep(30 * DAY_MS).then(() => 'ended');
  const first = await Promise.race([sleep, settle().then(() => 'sleeping')]);
  sleeper.wake();
  assert.equal(first, 'sleeping');
  await sleep;
});
