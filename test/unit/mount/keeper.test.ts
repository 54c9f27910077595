import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { DeathCount, PROGRESS_MS, TROUBLE_MS_MAX } from '../../../mount/keeper/death-count.ts';
import { DAMAGED_STATUS } from '../../../mount/keeper/messages.ts';

describe('the count of dead workers', () => {
  for (const exit of [1, -11, 'SIGABRT', 'SIGKILL'] as const) {
    it(`waits for the end of a trouble that ends each successor with ${exit}, but not for ever`, () => {
      const deaths = new DeathCount();
      let nowMs = 0;
      for (const troubleMs of [TROUBLE_MS_MAX, TROUBLE_MS_MAX]) {
        // A worker that has served gets its successor at once, and the time begins anew.
        assert.equal(deaths.add('SIGKILL', nowMs, nowMs), 0);
        for (const endMs = nowMs + troubleMs; nowMs < endMs; ) {
          const pauseMs = deaths.add(exit, undefined, nowMs);
          assert.ok(typeof pauseMs === 'number' && pauseMs > 0 && pauseMs <= 4_000, String(pauseMs));
          nowMs += pauseMs;
        }
      }
      assert.match(String(deaths.add(exit, undefined, nowMs)), /no worker could take over for 10 minutes/);
    });
  }

  it('gives up on a request that ends each worker, but not on rare failures', () => {
    const deaths = new DeathCount();
    for (let i = 0; i < 10; i++) assert.equal(deaths.add(1, 0, PROGRESS_MS), 0);
    assert.equal(deaths.add('SIGSEGV', 0, 10), 0);
    assert.match(String(deaths.add(1, 0, 10)), /3 workers have failed/);
  });

  it('gives up on a damaged intent log', () => {
    const deaths = new DeathCount();
    const verdicts = [1, 2, 3].map((nowMs) => typeof deaths.add(DAMAGED_STATUS, undefined, nowMs));
    assert.deepEqual(verdicts, ['number', 'number', 'string']);
  });
});
