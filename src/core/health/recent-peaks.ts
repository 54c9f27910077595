/** A peak is remembered for one to two of these spans. */
const SPAN_MS = 2_000;

/**
 * The highest recent value of each key. When a stall of all disks ends, one of them is the last to
 * report that. It must be compared with what the others took during the stall.
 */
export class RecentPeaks {
  #sinceMs = Number.NEGATIVE_INFINITY;
  #now = new Map<string, number>();
  #before = new Map<string, number>();

  /** Notes `value`, and returns the peak. */
  note(key: string, value: number, nowMs: number): number {
    if (nowMs - this.#sinceMs >= SPAN_MS) {
      [this.#before, this.#now, this.#sinceMs] = [this.#now, new Map(), nowMs];
    }
    const peak = Math.max(this.#now.get(key) ?? 0, value);
    this.#now.set(key, peak);
    return Math.max(peak, this.#before.get(key) ?? 0);
  }
}
