import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Deferred, deferred } from '../../../../src/base/async.ts';
import { Chore } from '../../../../src/server/meta/replica/chore.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { isSettled } from '../../../support/meta/meta-server-fixture.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

/** A chore whose runs the test ends. */
function setUp() {
  const runs: Deferred<boolean>[] = [];
  const term = new AbortController();
  const run = (): Promise<boolean> => {
    runs.push(deferred<boolean>());
    return runs.at(-1)!.promise;
  };
  const chore = new Chore(
    { timers: new VirtualTimers(), logger: new RecordingLogger(), signal: term.signal },
    { intervalMs: 1_000, failure: 'failed', run },
  );
  return { chore, runs, term };
}

describe('a caller that wakes a chore', () => {
  it('waits for the first run that begins after its call, and not for later ones', async () => {
    const { chore, runs } = setUp();
    void chore.wake();
    const woken = chore.wake();
    runs[0]!.resolve(true);
    assert.equal(await isSettled(woken), false);
    void chore.wake();
    runs[1]!.resolve(true);
    assert.equal(await isSettled(woken), true);
    assert.equal(runs.length, 3);
  });

  it('does not wait for a run that the end of the term prevents', async () => {
    const { chore, runs, term } = setUp();
    void chore.wake();
    const woken = chore.wake();
    term.abort();
    runs[0]!.resolve(true);
    assert.equal(await isSettled(woken), true);
    assert.equal(runs.length, 1);
  });
});
