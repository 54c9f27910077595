import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { type CallerSignals, meaningOf, signalsOf } from '../../../../mount/caller-status.ts';
import { GracefulInterrupts } from '../../../../mount/devfuse/interrupts.ts';
import { defined } from '../../../../src/base/assert.ts';
import { threadStatus } from '../../../../src/io/os/thread-status.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

describe('interrupts', () => {
  const interrupted = (
    timers: VirtualTimers,
    signals: () => CallerSignals,
    untilSignal = false,
    hasLeader = () => true,
  ) => {
    const controller = new AbortController();
    let pending = true;
    const policy = new GracefulInterrupts({ timers, signalsOf: signals, hasLeader });
    policy.interrupt({ pid: 1, controller, untilSignal }, () => pending);
    return { controller, answer: () => (pending = false) };
  };

  it('end a request at once if its caller is being killed', () => {
    assert.ok(interrupted(new VirtualTimers(), () => 'fatal').controller.signal.aborted);
  });

  it('end a request whose caller is killed later', async () => {
    const timers = new VirtualTimers();
    let killed = false;
    const { controller } = interrupted(timers, () => (killed ? 'fatal' : 'harmless'));
    await timers.advance(1000);
    assert.ok(!controller.signal.aborted);
    killed = true;
    await timers.advance(100);
    assert.ok(controller.signal.aborted);
  });

  it('end a request after the grace time if the caller handles Ctrl-C', async () => {
    const timers = new VirtualTimers();
    const { controller } = interrupted(timers, () => 'asked-to-end');
    await timers.advance(4_900);
    assert.ok(!controller.signal.aborted);
    await timers.advance(200);
    assert.ok(controller.signal.aborted);
  });

  it('end the wait for a lock at once, for any signal', () => {
    assert.ok(interrupted(new VirtualTimers(), () => 'harmless', true).controller.signal.aborted);
  });

  for (const [what, signals, isClose, endsAfterMs] of [
    ['direct I/O of a killed caller', 'fatal', false, 500],
    ['the close of a killed caller', 'fatal', true, 500],
    ['the close of a caller that exits, at the timeout after the last block', 'exiting', true, 70_000],
    ['no close of a caller that goes on', 'harmless', true, undefined],
    ['no read-ahead of a caller that exits', 'exiting', false, undefined],
  ] as const) {
    it(`on a hard mount end ${what}`, async () => {
      const [timers, controller] = [new VirtualTimers(), new AbortController()];
      const startMs = timers.nowMs();
      const exitLimit = { timeoutMs: 30_000, stored: () => Math.min(timers.nowMs() - startMs, 40_000) };
      const components = { timers, exitLimit, signalsOf: () => signals };
      new GracefulInterrupts(components).watch(
        { pid: 1, controller, untilSignal: false },
        () => true,
        isClose,
      );
      await timers.advance((endsAfterMs ?? 200_000) - 1);
      assert.ok(!controller.signal.aborted);
      await timers.advance(1);
      assert.equal(controller.signal.aborted, endsAfterMs !== undefined);
    });
  }

  it('end the stat of umount(8) soon, and that of no other program', async () => {
    const timers = new VirtualTimers();
    const interrupts = new GracefulInterrupts({ timers, isUmountCommand: (pid) => pid !== 1 });
    const controllers = [1, 2, 3].map((pid) => {
      const controller = new AbortController();
      interrupts.watchStat({ pid, controller, untilSignal: false }, () => pid !== 3);
      return controller;
    });
    await timers.advance(2_000);
    assert.deepEqual(
      controllers.map(({ signal }) => signal.aborted),
      [false, true, false],
    );
  });

  it('ignore a request that was answered', async () => {
    const timers = new VirtualTimers();
    const { controller, answer } = interrupted(timers, () => 'asked-to-end');
    answer();
    await timers.advance(10_000);
    assert.ok(!controller.signal.aborted);
  });

  it('never end a request for a harmless signal, and give a later Ctrl-C its grace time', async () => {
    const timers = new VirtualTimers();
    let signals: CallerSignals = 'harmless';
    const { controller } = interrupted(
      timers,
      () => signals,
      false,
      () => false,
    );
    await timers.advance(60_000);
    signals = 'asked-to-end';
    await timers.advance(4_800);
    assert.ok(!controller.signal.aborted);
    await timers.advance(300);
    assert.ok(controller.signal.aborted);
  });

  for (const [when, leaderlessMs, endMs] of [
    ['soon in an outage', 60_000, 5_000],
    ['late after an election', 3_000, 120_000],
  ] as const) {
    it(`end the request of a hidden caller ${when}`, async () => {
      const timers = new VirtualTimers();
      const electedMs = timers.nowMs() + leaderlessMs;
      const { controller } = interrupted(
        timers,
        () => 'unknown',
        false,
        () => timers.nowMs() > electedMs,
      );
      await timers.advance(endMs - 100);
      assert.ok(!controller.signal.aborted);
      await timers.advance(200);
      assert.ok(controller.signal.aborted);
    });
  }

  it('judge each signal by its disposition', () => {
    for (let signal = 1; signal <= 64; signal++) {
      const bit = 1n << BigInt(signal - 1);
      const plain = { pending: bit, blocked: 0n, ignored: 0n, caught: 0n };
      const survives = (signal >= 17 && signal <= 23) || signal === 28;
      assert.deepEqual(
        [{}, { caught: bit }, { blocked: bit }, { ignored: bit }].map((how) =>
          meaningOf({ ...plain, ...how }),
        ),
        [
          survives ? 'harmless' : 'fatal',
          [2, 3, 15].includes(signal) ? 'asked-to-end' : 'harmless',
          'harmless',
          'harmless',
        ],
        `signal ${signal}`,
      );
    }
  });

  it('read the signals of a process, and take none for killed that /proc lacks', async (t) => {
    const child = spawn('sh', ['-c', 'trap : TERM USR1; kill -STOP $$']);
    t.after(() => child.kill('SIGKILL'));
    const pid = defined(child.pid, 'pid');
    while (threadStatus(pid)?.state !== 'T') await setImmediate();
    const meanings = (['SIGUSR1', 'SIGTERM', 'SIGUSR2'] as const).map((signal) => {
      child.kill(signal);
      return signalsOf(pid);
    });
    assert.deepEqual(meanings, ['harmless', 'asked-to-end', 'fatal']);
    child.kill('SIGKILL');
    await once(child, 'exit');
    assert.deepEqual([signalsOf(pid), signalsOf(0)], ['unknown', 'unknown']);
  });
});
