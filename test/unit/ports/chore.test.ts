import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Deferred, deferred } from '../../../src/base/async.ts';
import { TransientError } from '../../../src/base/backoff.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { Chore, type ChoreOptions, UNTIL_WOKEN } from '../../../src/ports/chore.ts';
import { settle, VirtualTimers } from '../../support/clock/virtual-timers.ts';
import { isSettled } from '../../support/meta/meta-server-fixture.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

/** A chore whose runs the test ends. */
function setUp(failure: ChoreOptions['failure'] = 'failed') {
  const runs: (Deferred<number | undefined> & { readonly signal: AbortSignal })[] = [];
  const [term, timers, logger] = [new AbortController(), new VirtualTimers(), new RecordingLogger()];
  const fence = { isUp: false };
  const run = (signal: AbortSignal): Promise<number | undefined> => {
    runs.push({ ...deferred<number | undefined>(), signal });
    return runs.at(-1)!.promise;
  };
  const chore = new Chore(
    { timers, logger, signal: term.signal, isFenced: () => fence.isUp },
    { intervalMs: 1_000, failure, run },
  );
  const nextRunAfter = async (ms: number): Promise<void> => {
    const before = runs.length;
    await timers.advance(ms - 1);
    assert.equal(runs.length, before);
    await timers.advance(1);
    assert.equal(runs.length, before + 1);
  };
  return { chore, runs, term, timers, logger, fence, nextRunAfter };
}

describe('a chore', () => {
  it('pauses from the end of a run, for its interval or for the time that the run names', async () => {
    const { chore, runs, timers, nextRunAfter } = setUp();
    chore.start();
    await nextRunAfter(1_000);
    await timers.advance(5_000);
    runs[0]!.resolve(undefined);
    await nextRunAfter(1_000);
    runs[1]!.resolve(30);
    await nextRunAfter(30);
    runs[2]!.resolve(UNTIL_WOKEN);
    await settle();
    assert.equal(timers.waiting, 0);
  });

  it('follows its last plan, unless a run names a shorter pause', async () => {
    const { chore, runs, nextRunAfter } = setUp();
    chore.runAfter(10);
    chore.runAfter(5_000);
    await nextRunAfter(5_000);
    chore.runAfter(20);
    runs[0]!.resolve(undefined);
    await nextRunAfter(20);
    chore.runAfter(5_000);
    runs[1]!.resolve(undefined);
    await nextRunAfter(1_000);
  });

  it('begins a run for `soon` only if none is under way or planned', async () => {
    const { chore, runs, nextRunAfter } = setUp();
    chore.soon();
    chore.soon();
    runs[0]!.resolve(undefined);
    await settle();
    chore.soon();
    await nextRunAfter(1_000);
    assert.equal(runs.length, 2);
  });

  it('waits for a pause that is too long for a timer', async () => {
    const monthMs = 30 * 24 * 3_600_000;
    const { chore, logger, nextRunAfter } = setUp();
    chore.runAfter(monthMs);
    await nextRunAfter(monthMs);
    const options = { intervalMs: monthMs, failure: 'failed', run: () => undefined };
    const real = new Chore({ timers: new SystemTimers(), logger }, options);
    assert.doesNotThrow(() => real.start());
    await real.stop();
  });

  it('tries again after a failure, and logs it unless it is transient', async () => {
    const { chore, runs, logger, nextRunAfter } = setUp();
    chore.soon();
    runs[0]!.reject(new TransientError());
    await nextRunAfter(1_000);
    assert.equal(logger.has('failed'), false);
    runs[1]!.reject(new Error('broken'));
    await nextRunAfter(1_000);
    assert.equal(logger.has('failed'), true);
  });

  it('lets a handler of failures choose the pause, and tells the caller of `runNow`', async () => {
    const { chore, runs, nextRunAfter } = setUp(() => 70);
    const failed = assert.rejects(chore.runNow(), /broken/);
    runs[0]!.reject(new Error('broken'));
    await failed;
    await nextRunAfter(70);
  });

  it('leaves out its runs while it is fenced', async () => {
    const { chore, runs, fence, nextRunAfter } = setUp();
    fence.isUp = true;
    await chore.wake();
    assert.equal(runs.length, 0);
    fence.isUp = false;
    await nextRunAfter(1_000);
  });

  it('aborts its run when it stops, waits for it, and ignores its failure', async () => {
    const { chore, runs, timers, logger } = setUp();
    chore.soon();
    const stopped = chore.stop(new Error('the end'));
    assert.deepEqual([runs[0]!.signal.aborted, await isSettled(stopped)], [true, false]);
    runs[0]!.reject(new Error('broken'));
    await stopped;
    await assert.rejects(chore.runNow(), /the end/);
    chore.start();
    assert.deepEqual([runs.length, timers.waiting, logger.has('failed')], [1, 0, false]);
  });
});

describe('a caller that wakes a chore', () => {
  it('waits for the first run that begins after its call, and not for later ones', async () => {
    const { chore, runs } = setUp();
    void chore.wake();
    const woken = chore.wake();
    runs[0]!.resolve(undefined);
    assert.equal(await isSettled(woken), false);
    void chore.wake();
    runs[1]!.resolve(undefined);
    assert.equal(await isSettled(woken), true);
    assert.equal(runs.length, 3);
  });

  it('does not wait for a run that the end of the term prevents', async () => {
    const { chore, runs, term } = setUp();
    void chore.wake();
    const woken = chore.wake();
    term.abort();
    runs[0]!.resolve(undefined);
    assert.equal(await isSettled(woken), true);
    assert.equal(runs.length, 1);
  });
});
