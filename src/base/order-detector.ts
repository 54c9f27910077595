/** A step of up to so many entries is in order. Workers that share one list overtake each other. */
export const STEP_ENTRIES_MAX = 8;

/** Notices a program that takes the entries of a list in their order. */
export class OrderDetector<Entry> {
  /** The next step is measured from this entry. */
  position: Entry;
  /** Rises with each step in the order, up to STEP_ENTRIES_MAX. Each jump halves it. */
  score = 0;
  readonly #distance: (from: Entry, to: Entry) => number;

  /** `distance` counts entries, and is negative for a step back. Infinity: far apart. */
  constructor(start: Entry, distance: (from: Entry, to: Entry) => number) {
    this.position = start;
    this.#distance = distance;
  }

  /** The program takes `entry`. Returns false for a jump. A short step back changes nothing. */
  step(entry: Entry): boolean {
    const distance = this.#distance(this.position, entry);
    const isJump = Math.abs(distance) > STEP_ENTRIES_MAX;
    if (isJump || distance > 0) {
      this.score = isJump ? this.score >> 1 : Math.min(this.score + 1, STEP_ENTRIES_MAX);
      this.position = entry;
    }
    return !isJump;
  }
}
