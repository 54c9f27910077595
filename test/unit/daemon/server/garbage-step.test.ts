import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import { EMPTY_BYTES } from '../../../../src/base/bytes.ts';
import { garbageStep } from '../../../../src/daemon/server/garbage-step.ts';
import { GarbageOfCluster, type GarbageRequest } from '../../../../src/gen/ringfs/v1/admin.ts';
import { leaderFixture } from '../../../support/meta/meta-server-fixture.ts';

/** A leader whose sweep lasts until `swept` settles. */
async function scene() {
  const { server, replica, timers } = await leaderFixture();
  const [swept, steps] = [deferred(), [] as string[]];
  const listeners: ((part: number) => void)[] = [];
  server.sweepPast = (_, onSwept) => {
    steps.push('sweep');
    listeners.push(onSwept!);
    return swept.promise;
  };
  server.garbage = async () => GarbageOfCluster.decode(EMPTY_BYTES);
  const meta = { server, replica, grace: { release: async () => void steps.push('release') } };
  const ask = (more: Partial<GarbageRequest> = {}) =>
    timers.resolve(
      garbageStep({ meta, block: undefined }, { dryRun: false, olderThanMs: 0, waitMs: 5_000, ...more }),
    );
  const reach = (part: number): void => listeners.at(-1)!(part);
  return { server, timers, swept, steps, ask, reach };
}

describe("the leader's part of ringfs gc", () => {
  it('outlives its call, shows its estimated end, and keeps its result for the next call', async () => {
    const { server, timers, swept, steps, ask, reach } = await scene();
    assert.equal((await ask()).unfinished?.name, 'gc');
    reach(0.25);
    await timers.advance(60_000);
    reach(0.5);
    assert.deepEqual(
      server.jobs.statuses().map(({ remainingMs }) => remainingMs),
      [120_000],
    );
    assert.ok((await ask({ resumesLeader: true })).unfinished);
    swept.resolve();
    await timers.advance(1);
    assert.deepEqual([steps, server.jobs.statuses()], [['sweep', 'release'], []]);
    assert.ok((await ask({ resumesLeader: true })).cluster);
    assert.equal(steps.length, 2);
  });

  it('does not give a new command the result of an earlier one', async () => {
    const { timers, swept, steps, ask } = await scene();
    await ask();
    swept.resolve();
    await timers.advance(1);
    assert.ok((await ask()).cluster);
    assert.deepEqual(steps, ['sweep', 'release', 'sweep', 'release']);
  });

  it('answers a command of release 0.4.0 only at the end, also with an error', async () => {
    const { timers, swept, ask } = await scene();
    timers.after(60_000, () => swept.reject(new Error('fenced')));
    await assert.rejects(ask({ waitMs: undefined }), /fenced/);
  });
});
