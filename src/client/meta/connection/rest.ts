import type { Clock } from '../../../ports/clock.ts';

/**
 * Decides when an idle mount rests: it lets its lease run out, and pings seldom. That is as safe as
 * any other end of a lease. The mount pays with its cache, so it rests only if the leader asks.
 */
export class Rest {
  /** From the last answer to a ping. Undefined: the leader wants no rest. */
  afterMs: number | undefined;
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #mayRest: () => boolean;
  #used = true;
  #usedMs = 0;

  constructor(clock: Pick<Clock, 'nowMs'>, mayRest: () => boolean) {
    this.#clock = clock;
    this.#mayRest = mayRest;
  }

  /** A program needs the lease. Each hit of the cache calls this, so it reads no clock. */
  use(): void {
    this.#used = true;
  }

  /** To be asked at each tick of the pinger. */
  isDue(): boolean {
    const nowMs = this.#clock.nowMs();
    if (this.#used || this.afterMs === undefined || !this.#mayRest()) this.#usedMs = nowMs;
    this.#used = false;
    return this.afterMs !== undefined && nowMs - this.#usedMs > this.afterMs;
  }
}
