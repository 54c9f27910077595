/** Interval of the batches of a slow stream. A commit costs as much as dozens of its changes. */
export const BATCH_INTERVAL_MS = 100;
/** Batches that may follow each other at once after a pause. An editor's save needs fewer. */
export const BATCH_BURST_MAX = 4;
const REFILL_MS = BATCH_BURST_MAX * BATCH_INTERVAL_MS;
/** So many changes without a pause are a fast stream, such as that of tar(1). */
export const FAST_STREAM_CHANGES_MIN = 7;
export const FAST_STREAM_PAUSE_MS = 20;

/**
 * Decides when a batch leaves that no program waits for. Single changes leave at once. Those of a
 * fast stream leave when it pauses. A token bucket limits the batches of a slow stream.
 */
export class BatchPace {
  /** The time at which the bucket is full again. */
  #fullMs = Number.NEGATIVE_INFINITY;
  /** The time from which the changes have paused, unless another one comes before. */
  #pausedMs = Number.NEGATIVE_INFINITY;
  #changesSincePause = 0;

  /** The earliest time for the next batch. */
  get nextMs(): number {
    const tokenMs = this.#fullMs - REFILL_MS + BATCH_INTERVAL_MS;
    return this.#changesSincePause < FAST_STREAM_CHANGES_MIN ? tokenMs : Math.max(tokenMs, this.#pausedMs);
  }

  changed(nowMs: number): void {
    this.#changesSincePause = nowMs < this.#pausedMs ? this.#changesSincePause + 1 : 1;
    this.#pausedMs = nowMs + FAST_STREAM_PAUSE_MS;
  }

  sent(nowMs: number): void {
    this.#fullMs = Math.min(Math.max(this.#fullMs, nowMs) + BATCH_INTERVAL_MS, nowMs + REFILL_MS);
  }

  drain(nowMs: number): void {
    this.#fullMs = nowMs + REFILL_MS;
  }
}
