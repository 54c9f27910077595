/** An answer is too old by at most twice its age divided by this number. */
const PRECISION = 128;

/** An index that was applied `ageMs` ago. */
export interface AgedIndex {
  readonly ageMs: number;
  readonly index: number;
}

/**
 * Applied indexes with their times. It translates an age into a commit index. Old samples are
 * thinned out, so a few thousand of them cover years. A missing sample makes an answer older, which
 * only delays a deletion.
 */
export class IndexHistory {
  #samples: { readonly atMs: number; readonly index: number }[];
  #thinAt = PRECISION;

  /** `earlier` is the result of `ages` in a former process. */
  constructor(nowMs = 0, earlier: readonly AgedIndex[] = []) {
    this.#samples = earlier.map(({ ageMs, index }) => ({ atMs: nowMs - ageMs, index }));
  }

  note(nowMs: number, index: number): void {
    if (index <= (this.#samples.at(-1)?.index ?? -1)) return;
    this.#samples.push({ atMs: nowMs, index });
    if (this.#samples.length >= this.#thinAt) this.#thin(nowMs);
  }

  /** An index that was applied at `atMs` or before. Undefined: the history does not reach back. */
  before(atMs: number): number | undefined {
    return this.#samples.findLast((sample) => sample.atMs <= atMs)?.index;
  }

  /** The samples, oldest first. */
  ages(nowMs: number): AgedIndex[] {
    return this.#samples.map(({ atMs, index }) => ({ ageMs: Math.floor(nowMs - atMs), index }));
  }

  /** Drops each sample whose neighbours are close for their age. */
  #thin(nowMs: number): void {
    let keptMs = Number.NEGATIVE_INFINITY;
    this.#samples = this.#samples.filter(({ atMs }, i, all) => {
      const next = all[i + 1];
      if (next !== undefined && next.atMs - keptMs <= (nowMs - next.atMs) / PRECISION) return false;
      keptMs = atMs;
      return true;
    });
    this.#thinAt = this.#samples.length + PRECISION;
  }
}
