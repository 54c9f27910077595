import { msOfInstant } from '../../../base/instant.ts';
import type { Clock } from '../../../ports/clock.ts';

/** A smaller step of the wall clock is rounding. The margin of a lease covers it. */
const STEP_MS_MIN = 2;
/** A ping is given up before it is this old. Sleeps that are closer together count as one. */
const PING_AGE_MS_MAX = 5_000;

/**
 * Monotonic time that goes on while the machine sleeps. CLOCK_MONOTONIC stands still during suspend
 * (clock_gettime(2)), and the wall clock does not. So each step by which the wall clock gets ahead
 * counts as sleep. A wall clock that is set forward ends a lease early, which is safe.
 */
export class SleepClock {
  readonly #clock: Clock;
  /** Wall clock minus monotonic clock, at the last reading. */
  #offsetMs: number;
  #sleptMs = 0;
  /** The monotonic time at which the last sleep was noticed, and its length. */
  #last = { atMs: Number.NEGATIVE_INFINITY, lengthMs: 0 };

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#offsetMs = msOfInstant(clock.wallTime()) - clock.nowMs();
  }

  nowMs(): number {
    const wallMs = msOfInstant(this.#clock.wallTime());
    const atMs = this.#clock.nowMs();
    const stepMs = wallMs - atMs - this.#offsetMs;
    this.#offsetMs = wallMs - atMs;
    if (stepMs >= STEP_MS_MIN) {
      const earlierMs = atMs - this.#last.atMs < PING_AGE_MS_MAX ? this.#last.lengthMs : 0;
      this.#last = { atMs, lengthMs: earlierMs + stepMs };
      this.#sleptMs += stepMs;
    }
    return atMs + this.#sleptMs;
  }

  /**
   * The time of this clock at the sending of a ping, or an earlier one. The machine may have slept
   * before the answer was read.
   */
  at(monotonicMs: number): number {
    this.nowMs();
    return monotonicMs + this.#sleptMs - (monotonicMs <= this.#last.atMs ? this.#last.lengthMs : 0);
  }
}
