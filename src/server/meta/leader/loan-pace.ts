import { deferred } from '../../../base/async.ts';
import type { Timers } from '../../../ports/clock.ts';

/**
 * After a read, a reclaim waits for the reader's next one, such as for the next part of a path. It
 * waits as long as another look would take, within these limits.
 */
const READER_PAUSE_MS_MIN = 2;
const READER_PAUSE_MS_MAX = 10;
/** The same for a reader that has been asking for at least as long. */
const STEADY_READER_PAUSE_MS_MAX = 30;
/**
 * A reclaim waits for such readers so many times as long as the look took, within these limits.
 * Their first requests only bring back what the last reclaim has recalled.
 */
const READERS_TURN_LOOKS = 8;
const READERS_TURN_MS_MIN = 25;
const READERS_TURN_MS_MAX = 100;
/** After so many waits in a row without a new read, the reader probably waits for the holder. */
const VAIN_WAITS_MAX = 2;
/** Then only one of so many reclaims waits. */
const WAIT_PROBE_RECLAIMS = 8;
/**
 * A reader that asks again this soon after a reclaim was using its cache, such as for paths through
 * the directory. The leader cannot see that use otherwise.
 */
const PROMPT_RETURN_MS = 3;
/** Or within this part of the time that the look took. A slow link delays both. */
const PROMPT_RETURN_LOOKS = 1 / 3;
/** Between these numbers, each such return doubles the pause that the reader may make. */
const RETURNS_MIN = 2;
const RETURNS_MAX = 6;
/** A reclaim waits at most this long for reads that have begun. They would have to begin again. */
const BEGUN_READS_MS = 250;
/** The holder gets this many times the time that it has waited. */
const HOLDERS_SHARE = 3;
/** Waits of the holder up to this sum delay no reader. So an occasional reader never waits. */
const HOLDERS_FREE_WAIT_MS = 40;
/** A look that came with the answer to a reclaim would take the directory before its use. */
const HOLDERS_TURN_MS_MIN = 1;
/** It is longer by the time that the readers have had, up to READERS_TURN_MS_MAX. */
const HOLDERS_TURN_MS_MAX = 100;
/** A shorter turn ends before the holder could report a pause. */
const WATCHED_TURN_MS_MIN = 8;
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
  #turnMs = READERS_TURN_MS_MIN;
  #promptMs = PROMPT_RETURN_MS;
  #vainWaits = 0;
  /** Prompt returns of readers, less the late ones. */
  #returns = 0;
  #hasReturned = true;
  /** Resolved when the holder pauses in its turn. */
  #pause = deferred();
  #hasPaused = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** The holder has answered a look that was sent at `sentMs`. */
  looked(sentMs: number): void {
    this.#lookedMs = this.#timers.nowMs();
    const tookMs = this.#lookedMs - sentMs;
    this.#pauseMs = Math.min(Math.max(tookMs, READER_PAUSE_MS_MIN), READER_PAUSE_MS_MAX);
    this.#promptMs = Math.max(PROMPT_RETURN_MS, PROMPT_RETURN_LOOKS * tookMs);
    this.#turnMs = Math.min(Math.max(READERS_TURN_LOOKS * tookMs, READERS_TURN_MS_MIN), READERS_TURN_MS_MAX);
  }

  /** Resolves when the holder may have these directories back. */
  async readersTurn(loans: () => readonly LoanUse[]): Promise<void> {
    const timers = this.#timers;
    const startMs = timers.nowMs();
    const isBegun = ({ usedMs, readers }: LoanUse): boolean => readers > 0 || usedMs > startMs;
    const isInUse = (loan: LoanUse): boolean => this.#isInUse(loan, startMs);
    if (!loans().some(isInUse)) return;
    const isPatient = this.#vainWaits < VAIN_WAITS_MAX || this.#vainWaits % WAIT_PROBE_RECLAIMS === 0;
    if (isPatient || loans().some(isBegun)) while (loans().some(isInUse)) await timers.sleep(POLL_MS);
    this.#vainWaits = loans().some(isBegun) ? 0 : this.#vainWaits + 1;
  }

  #isInUse({ usedMs, readers }: LoanUse, startMs: number): boolean {
    const now = this.#timers.nowMs();
    if (now - startMs >= BEGUN_READS_MS) return false;
    if (readers > 0) return true;
    // The readers have only had a pause of the holder, whose turn goes on.
    if (this.#hasPaused && startMs < this.#owedUntilMs) return false;
    // A reader that has asked for long has got much, and works from its cache for longer.
    const pauseMs = Math.max(this.#pauseMs, Math.min(usedMs - this.#lookedMs, STEADY_READER_PAUSE_MS_MAX));
    // A holder that asks only after the last read may be what the reader waits for.
    const doublings = usedMs > startMs ? Math.max(0, this.#returns - RETURNS_MIN) : 0;
    return now - usedMs < pauseMs * 2 ** doublings && now - Math.max(startMs, this.#lookedMs) < this.#turnMs;
  }

  /**
   * The holder has waited for a reclaim since `startMs`. Returns the length of its turn, if it
   * shall report a pause in it.
   */
  holderWaited(startMs: number): number | undefined {
    const now = this.#timers.nowMs();
    const owedMs = Math.max(this.#evenAtMs - startMs, 0) + (now - startMs) * HOLDERS_SHARE;
    this.#reclaimedMs = now;
    this.#hasReturned = false;
    const readersMs = Math.min(now - Math.max(startMs, this.#lookedMs), READERS_TURN_MS_MAX);
    this.#evenAtMs =
      now + Math.min(owedMs, HOLDERS_FREE_WAIT_MS * HOLDERS_SHARE + HOLDERS_TURN_MS_MAX + readersMs);
    this.#pause = deferred();
    this.#hasPaused = false;
    const turnMs = Math.floor(this.#owedUntilMs - now);
    return turnMs >= WATCHED_TURN_MS_MIN ? turnMs : undefined;
  }

  /** Readers may use the rest of the holder's turn, until it reclaims. */
  holderPaused(): void {
    this.#hasPaused = true;
    this.#pause.resolve();
  }

  get #owedUntilMs(): number {
    return this.#evenAtMs - HOLDERS_FREE_WAIT_MS * HOLDERS_SHARE;
  }

  /** Resolves when the holder may be sent a look. Undefined: now. */
  holdersTurn(): Promise<void> | undefined {
    if (!this.#hasReturned) this.#returned(this.#timers.nowMs() - this.#reclaimedMs);
    const endMs = Math.max(this.#owedUntilMs, this.#reclaimedMs + HOLDERS_TURN_MS_MIN);
    const leftMs = endMs - this.#timers.nowMs();
    if (leftMs <= 0 || this.#hasPaused) return undefined;
    return Promise.race([this.#timers.sleep(leftMs), this.#pause.promise]);
  }

  #returned(afterMs: number): void {
    this.#hasReturned = true;
    if (afterMs <= this.#promptMs) this.#returns = Math.min(this.#returns + 1, RETURNS_MAX);
    else this.#returns = afterMs > this.#turnMs ? 0 : Math.max(this.#returns - 1, 0);
  }
}
