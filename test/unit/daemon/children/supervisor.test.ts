import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import type { Command } from '../../../../src/daemon/children/child.ts';
import { type Attempt, Supervisor } from '../../../../src/daemon/children/supervisor.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

const STAYS = 'process.on("message", () => {}); process.send({ ready: {} });';
const node = (code: string): Command => ({ program: process.execPath, args: ['-e', code], detached: true });

function supervise(t: TestContext): { supervisor: Supervisor; timers: VirtualTimers } {
  const timers = new VirtualTimers();
  const supervisor = new Supervisor(timers, { minMs: 100, maxMs: 400 });
  t.after(() => supervisor.stop('SIGKILL', 1000));
  return { supervisor, timers };
}

describe('the supervisor', () => {
  it('doubles the pause after failures up to its limit, and begins anew after a success', async (t) => {
    const { supervisor, timers } = supervise(t);
    const results: Attempt[] = ['failed', 'failed', 'failed', 'failed', 'done', 'failed'];
    const [startMs, times] = [timers.nowMs(), [] as number[]];
    const repeating = supervisor.repeat(async () => results[times.push(timers.nowMs() - startMs) - 1]!);
    await timers.advance(1300);
    supervisor.halt();
    await repeating;
    assert.deepEqual(times, [0, 100, 300, 700, 1100, 1200]);
    assert.equal(timers.waiting, 0);
  });

  it('starts no child after a stop that came during an attempt', async (t) => {
    const { supervisor } = supervise(t);
    const prepared = deferred();
    const repeating = supervisor.repeat(async () => {
      await prepared.promise;
      await supervisor.start(node(STAYS)).ended;
      return 'done';
    });
    assert.equal(await supervisor.stop('SIGTERM', 1000), true);
    prepared.resolve();
    await repeating;
    assert.equal(supervisor.child, undefined);
  });

  it('passes on the error of an attempt', async (t) => {
    const repeating = supervise(t).supervisor.repeat(() => Promise.reject(new Error('no folder')));
    await assert.rejects(repeating, /no folder/);
  });

  it('stops a child with the signal, and kills it after the grace period', async (t) => {
    for (const [code, how] of [
      [STAYS, 'SIGTERM'],
      [`process.on("SIGTERM", () => {}); ${STAYS}`, 'SIGKILL'],
    ] as const) {
      const { supervisor, timers } = supervise(t);
      const child = supervisor.start(node(code));
      assert.deepEqual(await child.outcome, { ready: {} });
      const stopping = supervisor.stop('SIGTERM', 2000);
      if (how === 'SIGKILL') await timers.advance(2000);
      assert.deepEqual([await stopping, await child.ended], [how === 'SIGTERM', how]);
      assert.equal(supervisor.child, undefined);
    }
  });

  it('tells why a child has ended', async (t) => {
    const { supervisor } = supervise(t);
    const failing = supervisor.start(node('process.send({ error: "full" }, () => process.exit(4))'));
    assert.deepEqual([await failing.ended, failing.failure], ['status 4', { error: 'full' }]);
    const missing = supervisor.start({ program: '/nonexistent', args: [], detached: false });
    assert.match((await missing.outcome)?.error ?? '', /cannot be started.*ENOENT/);
    assert.equal(supervisor.child, undefined);
  });
});
