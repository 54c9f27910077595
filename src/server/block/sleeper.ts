import type { Timers } from '../../ports/clock.ts';

/** Sleeps that another call can end early. One sleep at a time. */
export class Sleeper {
  readonly #timers: Timers;
  #sleeping: AbortController | undefined;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Resolves after `delayMs`, or when `wake` is called. */
  async sleep(delayMs: number): Promise<void> {
    this.#sleeping = new AbortController();
    await this.#timers.sleep(delayMs, this.#sleeping.signal).catch(() => {});
    this.#sleeping = undefined;
  }

  wake(): void {
    this.#sleeping?.abort();
  }
}
