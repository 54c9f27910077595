import type { AbortSignalLike } from './abort.ts';

/** The part of Timers that is used here. */
interface Sleeper {
  nowMs(): number;
  sleep(ms: number, signal?: AbortSignalLike): Promise<void>;
}

/**
 * Limits a rate of bytes. Each call gets the next span of time, so a pause saves nothing up. Waits
 * reject when their signal is aborted.
 */
export class RateLimiter {
  /** The bytes that have passed. */
  bytes = 0;
  protected readonly timers: Sleeper;
  readonly #bytesPerSecond: number;
  #freeAtMs = Number.NEGATIVE_INFINITY;

  constructor(timers: Sleeper, bytesPerSecond: number = Number.POSITIVE_INFINITY) {
    this.timers = timers;
    this.#bytesPerSecond = bytesPerSecond;
  }

  get bytesPerSecond(): number {
    return this.#bytesPerSecond;
  }

  /**
   * Resolves at the start of the span for `bytes`, so that their transfer overlaps it. With `until`
   * as `end`, even a single large transfer keeps the rate.
   */
  async take(bytes: number, signal?: AbortSignalLike, until: 'start' | 'end' = 'start'): Promise<void> {
    const nowMs = this.timers.nowMs();
    const startMs = Math.max(nowMs, this.#freeAtMs);
    this.#freeAtMs = startMs + (bytes * 1000) / this.bytesPerSecond;
    const waitMs = (until === 'start' ? startMs : this.#freeAtMs) - nowMs;
    // No timer is shorter than 1 ms. A later call makes up for such a wait.
    if (waitMs >= 1) await this.timers.sleep(waitMs, signal);
    this.bytes += bytes;
  }
}
