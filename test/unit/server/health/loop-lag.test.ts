import assert from 'node:assert/strict';
import { it } from 'node:test';
import { HEALTH_POLICY } from '../../../../src/core/health/policy.ts';
import { LoopLag } from '../../../../src/server/health/loop-lag.ts';

it('one long pause is neither a slow process nor a wait for the disk', () => {
  const lag = new LoopLag();
  for (let ms = 0; ms <= 5_000; ms += 250) lag.tick(ms, ms + 250);
  assert.equal(lag.runningMs(65_000), 0, 'before the late tick');
  lag.tick(65_000, 65_250);
  assert.equal(lag.runningMs(65_100), 100);
  assert.ok(lag.lagMs > 0 && lag.lagMs < HEALTH_POLICY.slowProcessMs / 2, `${lag.lagMs} ms`);
});
