import { backoffMs } from '../../src/base/backoff.ts';
import { DAMAGED_STATUS } from './messages.ts';
import type { Exit } from './worker-process.ts';

/** Failures that each successor repeats: a damaged log, or a request that ends its worker. */
export const FAILURES_MAX = 3;
/** A worker that has served for this long was not killed by a request of its predecessor. */
export const PROGRESS_MS = 5_000;
/** Any other cause of a failed takeover may pass, or be mended. Programs wait for so long. */
export const TROUBLE_MS_MAX = 600_000;
const PAUSES = { minMs: 50, maxMs: 4_000 };

const FAULTS: readonly Exit[] = ['SIGABRT', 'SIGBUS', 'SIGFPE', 'SIGILL', 'SIGSEGV', 'SIGSYS', 'SIGTRAP'];

/** Decides when the next worker starts, and when another one would not help. */
export class DeathCount {
  #failures = 0;
  /** The consecutive workers that have not taken over, and the time at which the first has died. */
  #tries = 0;
  #sinceMs = 0;

  /**
   * `servesSinceMs` is undefined if the worker has not finished its takeover. Returns the pause in
   * milliseconds, or the reason to give up.
   */
  add(exit: Exit, servesSinceMs: number | undefined, nowMs: number): number | string {
    const hasServed = servesSinceMs !== undefined;
    if (hasServed && nowMs - servesSinceMs >= PROGRESS_MS) this.#failures = 0;
    if (hasServed ? typeof exit === 'number' || FAULTS.includes(exit) : exit === DAMAGED_STATUS) {
      if (++this.#failures >= FAILURES_MAX) return `${FAILURES_MAX} workers have failed without progress`;
    }
    this.#tries = hasServed ? 0 : this.#tries + 1;
    if (this.#tries <= 1) this.#sinceMs = nowMs;
    if (nowMs - this.#sinceMs < TROUBLE_MS_MAX) return hasServed ? 0 : backoffMs(PAUSES, this.#tries);
    return `no worker could take over for ${TROUBLE_MS_MAX / 60_000} minutes`;
  }
}
