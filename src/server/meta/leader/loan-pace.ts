import type { Timers } from '../../../ports/clock.ts';

/** A reader that has asked within this time probably asks again, for the next part of a path. */
export const READER_PAUSE_MS = 2;
/** A reclaim waits for such readers at most this long. */
export const READERS_TURN_MS = 20;
/** A reclaim waits at most this long for reads that have begun. They would have to begin again. */
export const BEGUN_READS_MS = 250;
/** The holder gets this many times the time that it has waited. */
export const HOLDERS_SHARE = 3;
/** Waits of the holder up to this sum delay no reader. So an occasional reader never waits. */
export const HOLDERS_FREE_WAIT_MS = 15;
/** A look that came with the answer to a reclaim would take the directory before its use. */
const HOLDERS_TURN_MS_MIN = 1;
export const HOLDERS_TURN_MS_MAX = 100;
const POLL_MS = 1;

/** How readers use a lent directory. */
export interface LoanUse {
  readonly usedMs: number;
  /** Reads that have begun. */
  readonly readers: number;
}

/**
 * Divides the time between a holder and the readers of a directory that it keeps changing. Only
 * one side can go on without messages, so they take turns. Correctness does not depend on this.
 */
export class LoanPace {
  readonly #timers: Timers;
  /** The holder has had its share of time at this moment. */
  #evenAtMs = Number.NEGATIVE_INFINITY;
  #reclaimedMs = Number.NEGATIVE_INFINITY;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Resolves when the holder may have these directories back. */
  async readersTurn(loans: () => readonly LoanUse[]): Promise<void> {
    const timers = this.#timers;
    const startMs = timers.nowMs();
    const isInUse = ({ usedMs, readers }: LoanUse): boolean => {
      const now = timers.nowMs();
      if (readers > 0) return now - startMs < BEGUN_READS_MS;
      return now - usedMs < READER_PAUSE_MS && now - startMs < READERS_TURN_MS;
    };
    while (loans().some(isInUse)) await timers.sleep(POLL_MS);
  }

  /** The holder has waited for a reclaim since `startMs`. */
  holderWaited(startMs: number): void {
    const now = this.#timers.nowMs();
    const owedMs = Math.max(this.#evenAtMs - startMs, 0) + (now - startMs) * HOLDERS_SHARE;
    this.#reclaimedMs = now;
    this.#evenAtMs = now + Math.min(owedMs, HOLDERS_FREE_WAIT_MS * HOLDERS_SHARE + HOLDERS_TURN_MS_MAX);
  }

  /** Resolves when the holder may be sent a look. Undefined: now. */
  holdersTurn(): Promise<void> | undefined {
    const owedUntilMs = this.#evenAtMs - HOLDERS_FREE_WAIT_MS * HOLDERS_SHARE;
    const leftMs = Math.max(owedUntilMs, this.#reclaimedMs + HOLDERS_TURN_MS_MIN) - this.#timers.nowMs();
    return leftMs > 0 ? this.#timers.sleep(leftMs) : undefined;
  }
}
