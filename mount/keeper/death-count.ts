import type { Exit } from './worker-process.ts';

/** Failures of the program itself. A request that causes one is served again by each successor. */
export const FAILURES_MAX = 3;
/** A worker that has served for this long was not killed by a request of its predecessor. */
export const PROGRESS_MS = 5_000;
/** Consecutive kills during a takeover. Only a lack of memory is likely to cause so many. */
export const KILLS_MAX = 20;

const FAULTS: readonly Exit[] = ['SIGABRT', 'SIGBUS', 'SIGFPE', 'SIGILL', 'SIGSEGV', 'SIGSYS', 'SIGTRAP'];

/** Decides when another worker would not help. */
export class DeathCount {
  #failures = 0;
  #kills = 0;

  /**
   * `servedMs` is undefined if the worker has not finished its takeover. Returns the reason to give
   * up, if there is one.
   */
  add(exit: Exit, servedMs: number | undefined): string | undefined {
    if (servedMs !== undefined) this.#kills = 0;
    if ((servedMs ?? 0) >= PROGRESS_MS) this.#failures = 0;
    if (typeof exit === 'number' || FAULTS.includes(exit)) this.#failures++;
    else if (servedMs === undefined) this.#kills++;
    if (this.#failures >= FAILURES_MAX) return `${FAILURES_MAX} workers have failed without progress`;
    return this.#kills >= KILLS_MAX ? `${KILLS_MAX} workers were killed during their takeover` : undefined;
  }
}
