import type { Instant, TimerHandle, Timers } from './clock.ts';

const STALL_MS_DEFAULT = 3_000;
const TICKS_PER_STALL = 3;

/**
 * Timers for deadlines. Their clock leaves out the time in which this process did not run, for
 * example after SIGSTOP. That time says nothing about its peers. Not for leases.
 */
export class RunningTime implements Timers {
  readonly #timers: Timers;
  readonly #stallMs: number;
  #timer: TimerHandle;
  #lastMs: number;
  #leftOutMs = 0;
  /** The time of this clock at the last call of `progress`. */
  #progressMs = 0;

  /** If the clock was not read for `stallMs`, the process has stood still. */
  constructor(timers: Timers, stallMs = STALL_MS_DEFAULT) {
    this.#stallMs = stallMs;
    this.#timers = timers;
    this.#lastMs = timers.nowMs();
    this.#timer = this.#tick();
  }

  nowMs(): number {
    const now = this.#timers.nowMs();
    if (now - this.#lastMs >= this.#stallMs) this.#leftOutMs += now - this.#lastMs;
    this.#lastMs = now;
    return now - this.#leftOutMs;
  }

  /**
   * Work for which all operations wait has made a step. The time since its last step does not
   * count, unless the step was slow.
   */
  progress(): void {
    const stepMs = this.nowMs() - this.#progressMs;
    if (stepMs < this.#stallMs) this.#leftOutMs += stepMs;
    this.#progressMs = this.nowMs();
  }

  wallTime(): Instant {
    return this.#timers.wallTime();
  }

  after(delayMs: number, callback: () => void): TimerHandle {
    return this.#timers.after(delayMs, callback);
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return this.#timers.sleep(delayMs, signal);
  }

  close(): void {
    this.#timer.cancel();
  }

  #tick(): TimerHandle {
    return this.#timers.after(this.#stallMs / TICKS_PER_STALL, () => {
      this.nowMs();
      this.#timer = this.#tick();
    });
  }
}
