import type { Timers } from '../ports/clock.ts';

/** Counts the bytes of content that go to the standby, and limits their rate. */
export class Bandwidth {
  bytes = 0;
  readonly #timers: Timers;
  readonly #bytesPerSecond: number;
  #freeAtMs = Number.NEGATIVE_INFINITY;

  constructor(timers: Timers, bytesPerSecond: number = Number.POSITIVE_INFINITY) {
    this.#timers = timers;
    this.#bytesPerSecond = bytesPerSecond;
  }

  /** Resolves when the time of these bytes has passed. Rejects when aborted. */
  async take(bytes: number, signal: AbortSignal | undefined): Promise<void> {
    const nowMs = this.#timers.nowMs();
    this.#freeAtMs = Math.max(nowMs, this.#freeAtMs) + (bytes * 1000) / this.#bytesPerSecond;
    if (this.#freeAtMs >= nowMs + 1) await this.#timers.sleep(this.#freeAtMs - nowMs, signal);
    this.bytes += bytes;
  }
}
