/** A stall of an overloaded process lasts many times as long as its mean delay. */
const LIMIT_DELAYS = 16;
/** So one long pause, as of a stopped process, is soon forgotten. */
const DELAY_MS_MAX = 1_000;
/** Delays raise no limit beyond this. */
export const PATIENCE_MS_MAX = LIMIT_DELAYS * DELAY_MS_MAX;
/** The weight of a new delay in the mean. */
const GAIN = 1 / 8;
/** A repeated request gets at most so many times the time of its first attempt. */
const ATTEMPT_FACTOR_MAX = 8;

/**
 * How long a peer may be silent before it counts as lost. Like the retransmission timeout of TCP
 * (RFC 6298), the limit follows the delays of earlier answers. A prompt peer that falls silent is
 * given up quickly. An overloaded one gets more time, because a new connection would add to its
 * load and undo its work.
 */
export class Patience {
  #meanMs = 0;

  /** An answer that needs next to no work has taken so long. */
  note(delayMs: number): void {
    this.#meanMs += GAIN * (Math.min(delayMs, DELAY_MS_MAX) - this.#meanMs);
  }

  /** An answer that may have needed work has taken so long. It can show only promptness. */
  noteAtMost(delayMs: number): void {
    if (delayMs < this.#meanMs) this.note(delayMs);
  }

  /** `promptMs` is the limit for a prompt peer. */
  limitMs(promptMs: number): number {
    return Math.max(promptMs, Math.ceil(LIMIT_DELAYS * this.#meanMs));
  }
}

/** The time for an attempt after so many that got no answer. So a slow answer is heard at last. */
export const attemptMs = (firstMs: number, unanswered: number): number =>
  firstMs * Math.min(2 ** unanswered, ATTEMPT_FACTOR_MAX);
