import type { Timers } from '../../ports/clock.ts';

/** A timer refuses a delay of more than about 24 days. */
const SLEEP_MS_MAX = 20 * 24 * 3_600_000;

/** Sleeps that another call can end early. One sleep at a time. */
export class Sleeper {
  readonly #timers: Timers;
  #sleeping: AbortController | undefined;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Resolves after `delayMs` or SLEEP_MS_MAX, or when `wake` is called. */
  async sleep(delayMs: number): Promise<void> {
    this.#sleeping = new AbortController();
    await this.#timers.sleep(Math.min(delayMs, SLEEP_MS_MAX), this.#sleeping.signal).catch(() => {});
    this.#sleeping = undefined;
  }

  wake(): void {
    this.#sleeping?.abort();
  }
}
