import type { Timers } from '../../../ports/clock.ts';

/**
 * After a read, a reclaim waits for the reader's next one, such as for the next part of a path. It
 * waits as long as another look would take, within these limits.
 */
const READER_PAUSE_MS_MIN = 2;
const READER_PAUSE_MS_MAX = 10;
/** A reclaim waits for such readers at most this long after the holder has answered the look. */
const READERS_TURN_MS = 25;
/** A reclaim waits at most this long for reads that have begun. They would have to begin again. */
const BEGUN_READS_MS = 250;
/** The holder gets this many times the time that it has waited. */
const HOLDERS_SHARE = 2;
/** Waits of the holder up to this sum delay no reader. So an occasional reader never waits. */
const HOLDERS_FREE_WAIT_MS = 40;
/** A look that came with the answer to a reclaim would take the directory before its use. */
const HOLDERS_TURN_MS_MIN = 1;
const HOLDERS_TURN_MS_MAX = 100;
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
  #lookedMs = Number.NEGATIVE_INFINITY;
  #pauseMs = READER_PAUSE_MS_MIN;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** The holder has answered a look that was sent at `sentMs`. */
  looked(sentMs: number): void {
    this.#lookedMs = this.#timers.nowMs();
    this.#pauseMs = Math.min(Math.max(this.#lookedMs - sentMs, READER_PAUSE_MS_MIN), READER_PAUSE_MS_MAX);
  }

  /** Resolves when the holder may have these directories back. */
  async readersTurn(loans: () => readonly LoanUse[]): Promise<void> {
    const timers = this.#timers;
    const startMs = timers.nowMs();
    const isInUse = ({ usedMs, readers }: LoanUse): boolean => {
      const now = timers.nowMs();
      if (now - startMs >= BEGUN_READS_MS) return false;
      if (readers > 0) return true;
      return now - usedMs < this.#pauseMs && now - Math.max(startMs, this.#lookedMs) < READERS_TURN_MS;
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
