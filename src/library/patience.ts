import { MOUNT_PATIENCE_MS } from '../base/limits.ts';
import type { Clock } from '../ports/clock.ts';

/** Outlasts the revocation of any delegation. */
const START_MS_MAX = 2 * MOUNT_PATIENCE_MS + 30_000;

/** Says when the operations of a client wait without a time limit. */
export class Patience {
  readonly #clock: Pick<Clock, 'nowMs'>;
  #isHard = false;
  #start: { readonly untilMs: number; readonly timeoutMs: number; hasLeader(): boolean } | undefined;
  #leaderSeenMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  /**
   * A new mount may need a directory of a silent mount, as of its own machine before a crash. So
   * its start times out only if no leader has answered for `timeoutMs`.
   */
  starting(timeoutMs: number, hasLeader: () => boolean): void {
    this.#start = { untilMs: this.#clock.nowMs() + START_MS_MAX, timeoutMs, hasLeader };
  }

  /** Ends the start. While `isHard` holds, no operation times out. */
  set(isHard: boolean): void {
    this.#isHard = isHard;
    this.#start = undefined;
  }

  readonly isHard = (): boolean => {
    const start = this.#start;
    if (start === undefined) return this.#isHard;
    const nowMs = this.#clock.nowMs();
    if (start.hasLeader()) this.#leaderSeenMs = nowMs;
    return nowMs < Math.min(start.untilMs, this.#leaderSeenMs + start.timeoutMs);
  };
}
