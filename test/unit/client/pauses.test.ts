import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { instantOfMs } from '../../../src/base/instant.ts';
import { Deadline } from '../../../src/client/deadline.ts';
import { MetaCache } from '../../../src/client/meta/cache/meta-cache.ts';
import { StaleCache } from '../../../src/client/meta/cache/stale-cache.ts';
import { Lease } from '../../../src/client/meta/connection/lease.ts';
import { SleepClock } from '../../../src/client/meta/connection/sleep-clock.ts';
import type { Instant } from '../../../src/ports/clock.ts';
import { RunningTime } from '../../../src/ports/running-time.ts';
import { HandTimers } from '../../support/mount/vfs-fixture.ts';

const TTL_MS = 800;

/** `stepMs` moves the wall clock alone, as suspend does. */
class Machine extends HandTimers {
  stepMs = 0;
  readonly clock: SleepClock;
  readonly lease: Lease;

  constructor() {
    super();
    this.clock = new SleepClock(this);
    this.lease = new Lease(this, this.clock, { onLost: () => undefined, onGained: () => undefined });
  }

  override wallTime(): Instant {
    return instantOfMs(1_700_000_000_000 + this.nowMs() + this.stepMs);
  }

  pingAnswered(sentMs = this.nowMs()): void {
    this.lease.extend(this.clock.at(sentMs) + TTL_MS);
  }
}

describe('a lease', () => {
  for (const [sleptMs, leftMs] of [
    [0, 800],
    [300, 500],
    [3_600_000, 0],
    [-3_600_000, 800],
  ] as const) {
    for (const answer of ['before', 'after']) {
      it(`has ${leftMs} ms left if its ping was answered ${answer} a step of the wall clock by ${sleptMs} ms`, () => {
        const machine = new Machine();
        if (answer === 'before') machine.pingAnswered();
        machine.stepMs += sleptMs;
        if (answer === 'after') machine.pingAnswered();
        let heldMs = 0;
        for (; machine.lease.held; heldMs += 100) machine.advance(100);
        assert.equal(heldMs, leftMs);
      });
    }
  }

  it('comes back with the first ping after the sleep', () => {
    const machine = new Machine();
    machine.pingAnswered();
    machine.stepMs += 60_000;
    assert.equal(machine.lease.held, false);
    machine.advance(1);
    machine.pingAnswered();
    assert.equal(machine.lease.held, true);
  });
});

it('the age of stale reads includes sleep', () => {
  const machine = new Machine();
  const past = new StaleCache(machine.clock, 5_000);
  past.keep(new MetaCache(() => false), machine.clock.nowMs());
  assert.notEqual(past.read(), undefined);
  machine.stepMs += 6_000;
  assert.equal(past.read(), undefined);
});

describe('a deadline', () => {
  it('leaves out the time in which the process stood still', () => {
    const machine = new Machine();
    const deadline = new Deadline(new RunningTime(machine), 30_000, 'test');
    machine.advance(3_600_000);
    for (let second = 1; second < 30; second++) machine.advance(1_000);
    deadline.check();
    machine.advance(1_000);
    assert.throws(() => deadline.check(), { code: 'ETIMEDOUT' });
  });

  it('does not pass while a replay makes progress', () => {
    const machine = new Machine();
    const time = new RunningTime(machine);
    const deadline = new Deadline(time, 30_000, 'test');
    for (let step = 0; step < 1_000; step++) {
      machine.advance(100);
      time.progress();
    }
    assert.equal(deadline.remainingMs, 30_000);
  });
});
