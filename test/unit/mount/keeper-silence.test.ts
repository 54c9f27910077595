import assert from 'node:assert/strict';
import { it } from 'node:test';
import { problemOfTakeover } from '../../../mount/keeper/silence.ts';
import type { WorkerProcess } from '../../../mount/keeper/worker-process.ts';
import { deferred } from '../../../src/base/async.ts';
import { settle } from '../../support/clock/virtual-timers.ts';

it('a candidate has time for as long as it makes progress, and 20 s more', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const pass = async (seconds: number): Promise<void> => {
    for (let i = 0; i < seconds; i++) {
      t.mock.timers.tick(1_000);
      await settle();
    }
  };
  const end = deferred<undefined>();
  const candidate = {
    progress: 0,
    serving: end.promise,
    ended: end.promise,
    kill(error: string): void {
      Object.assign(candidate, { exit: 'SIGKILL', fate: `failed: ${error}` });
      end.resolve(undefined);
    },
  };
  let problem: string | undefined;
  void problemOfTakeover(candidate as unknown as WorkerProcess).then((found) => (problem = found));
  for (let i = 0; i < 10; i++) {
    await pass(19);
    candidate.progress++;
  }
  await pass(20);
  assert.equal(problem, undefined);
  await pass(1);
  assert.equal(problem, 'the new program failed: it has made no progress for 20 s');
});
