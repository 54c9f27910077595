/** Interval of the batches of a steady stream. A commit costs as much as dozens of its changes. */
export const BATCH_INTERVAL_MS = 100;
/** Batches that may follow each other at once after a pause. An editor's save needs fewer. */
export const BATCH_BURST_MAX = 4;
const REFILL_MS = BATCH_BURST_MAX * BATCH_INTERVAL_MS;

/** A token bucket for batches. So single changes leave at once, and a stream of them is batched. */
export class BatchPace {
  /** The time at which the bucket is full again. */
  #fullMs = Number.NEGATIVE_INFINITY;

  /** The earliest time for a batch that no program waits for. */
  get nextMs(): number {
    return this.#fullMs - REFILL_MS + BATCH_INTERVAL_MS;
  }

  sent(nowMs: number): void {
    this.#fullMs = Math.min(Math.max(this.#fullMs, nowMs) + BATCH_INTERVAL_MS, nowMs + REFILL_MS);
  }

  drain(nowMs: number): void {
    this.#fullMs = nowMs + REFILL_MS;
  }
}
