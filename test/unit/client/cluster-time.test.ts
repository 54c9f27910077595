import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterTime } from '../../../src/client/meta/connection/cluster-time.ts';
import type { Instant } from '../../../src/ports/clock.ts';

const EPOCH_MS = 1_800_000_000_000;
const HOUR_MS = 3_600_000;
const PING_MS = 250;

const instantOf = (ms: number): Instant => ({ sec: Math.floor(ms / 1000), nsec: (ms % 1000) * 1e6 });

class Clocks {
  monotonicMs = 0;
  /** How far each time of day is ahead. */
  serverAheadMs = 0;
  clientAheadMs = 0;
  readonly time = new ClusterTime({
    nowMs: () => this.monotonicMs,
    wallTime: () => instantOf(EPOCH_MS + this.monotonicMs + this.clientAheadMs),
  });

  get serverMs(): number {
    return EPOCH_MS + this.monotonicMs + this.serverAheadMs;
  }

  read(): number {
    const { sec, nsec } = this.time.now();
    return sec * 1000 + nsec / 1e6;
  }

  /** One interval with a ping at its end. Returns the estimate. */
  ping(roundTripMs = 2): number {
    this.monotonicMs += PING_MS - roundTripMs / 2;
    const { serverMs } = this;
    this.monotonicMs += roundTripMs / 2;
    this.time.sample(instantOf(serverMs), this.monotonicMs - roundTripMs, this.monotonicMs);
    return this.read();
  }
}

describe('ClusterTime', () => {
  it('never gives one time twice, although the local clock stands still', () => {
    const clocks = new Clocks();
    let last = clocks.ping();
    for (let i = 0; i < 2_000; i++) {
      if (i === 1_000) clocks.monotonicMs += 0.5;
      const now = clocks.read();
      assert.ok(now > last);
      last = now;
    }
    assert.equal(clocks.ping(), clocks.serverMs);
  });

  for (const stepMs of [HOUR_MS, -HOUR_MS, 6_000, -6_000, 400 * 24 * HOUR_MS, -400 * 24 * HOUR_MS]) {
    it(`follows a step of the leader's clock by ${stepMs} ms with the next ping, and counts on`, () => {
      const clocks = new Clocks();
      clocks.ping();
      clocks.serverAheadMs = stepMs;
      // The later samples are less precise than the one from before the step.
      for (let i = 0; i < 20; i++) assert.equal(clocks.ping(10), clocks.serverMs);
    });
  }

  for (const stepMs of [-30, -1_000, -4_000]) {
    it(`works off a step by ${stepMs} ms, and neither stands still nor runs backwards`, () => {
      const clocks = new Clocks();
      let last = clocks.ping();
      clocks.serverAheadMs = stepMs;
      for (let ms = 0; ms <= -2 * stepMs; ms += PING_MS) {
        const now = clocks.ping();
        assert.ok(now > last);
        last = now;
      }
      assert.equal(last, clocks.serverMs);
    });
  }

  for (const aheadMs of [HOUR_MS, -HOUR_MS]) {
    it(`leaves a clock of the client that is ${aheadMs} ms ahead, and ignores its correction`, () => {
      const clocks = new Clocks();
      clocks.clientAheadMs = aheadMs;
      assert.equal(clocks.read(), clocks.serverMs + aheadMs);
      assert.equal(clocks.ping(), clocks.serverMs);
      clocks.clientAheadMs = 0;
      clocks.monotonicMs += 1;
      assert.equal(clocks.read(), clocks.serverMs);
    });
  }

  it('keeps the precise sample when a reply is delayed on its way back', () => {
    const clocks = new Clocks();
    clocks.ping();
    const { monotonicMs: sentMs, serverMs } = clocks;
    clocks.monotonicMs += 20_000;
    clocks.time.sample(instantOf(serverMs), sentMs, clocks.monotonicMs);
    assert.equal(clocks.read(), clocks.serverMs);
  });
});
