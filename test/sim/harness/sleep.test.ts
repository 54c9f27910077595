import assert from 'node:assert/strict';
import { it } from 'node:test';
import { SimProcess, World } from './world.ts';

it('the clocks of a simulated machine do not jump when it falls asleep', () => {
  const machine = new SimProcess(new World(1, {}), 'c1', { rate: 1, wallMs: 0 });
  const before = [machine.nowMs(), machine.wallTime()];
  machine.suspend(2_000);
  assert.deepEqual([machine.nowMs(), machine.wallTime()], before);
});
