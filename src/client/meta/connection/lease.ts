import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import type { SleepClock } from './sleep-clock.ts';

/**
 * The time until which cached metadata may be used. Until then, the leader acknowledges no change
 * of an inode before this client has dropped it. The client counts the lease time from the sending
 * of a ping. The leader counts it from its answer, which is later. Both count time in which
 * this machine sleeps, so all times here are those of a SleepClock.
 */
export class Lease {
  readonly #timers: Timers;
  readonly #clock: SleepClock;
  readonly #onLost: (endMs: number) => void;
  readonly #onGained: () => void;
  #untilMs = Number.NEGATIVE_INFINITY;
  #held = false;
  #timer: TimerHandle | undefined;

  /** `onLost` gets the last moment at which the lease was held. */
  constructor(
    timers: Timers,
    clock: SleepClock,
    hooks: { readonly onLost: (endMs: number) => void; readonly onGained: () => void },
  ) {
    this.#timers = timers;
    this.#clock = clock;
    this.#onLost = hooks.onLost;
    this.#onGained = hooks.onGained;
  }

  /** Also checks the clock, because the timer may be late. */
  get held(): boolean {
    if (this.#held && this.#clock.nowMs() >= this.#untilMs) this.drop();
    return this.#held;
  }

  /** Whether the lease holds for `ms` more, unless the connection ends. */
  lasts(ms: number): boolean {
    return this.#held && this.#clock.nowMs() + ms < this.#untilMs;
  }

  /** `untilMs` is the sending time of an answered ping, plus the lease time. */
  extend(untilMs: number): void {
    if (untilMs <= this.#clock.nowMs()) return;
    const before = this.held;
    this.#untilMs = Math.max(this.#untilMs, untilMs);
    this.#held = true;
    // While there was no lease, inodes may have changed without a recall. `onGained` drops
    // everything that was cached before.
    if (!before) this.#onGained();
    this.#arm();
  }

  /** Ends the lease, because the connection has changed or the time is over. */
  drop(): void {
    const endMs = Math.min(this.#untilMs, this.#clock.nowMs());
    this.#untilMs = Number.NEGATIVE_INFINITY;
    this.#timer?.cancel();
    this.#timer = undefined;
    if (!this.#held) return;
    this.#held = false;
    this.#onLost(endMs);
  }

  /**
   * One timer serves all extensions, which come four times a second. When it fires, it is set again
   * if the lease was extended.
   */
  #arm(): void {
    if (this.#timer !== undefined) return;
    this.#timer = this.#timers.after(this.#untilMs - this.#clock.nowMs(), () => {
      this.#timer = undefined;
      if (this.held) this.#arm();
    });
  }
}
