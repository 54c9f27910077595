/**
 * Numbers for the lock owners of one session. The last one that was given back is used first, so
 * the cover of a released lock serves the next one (`lock-escalation.ts`).
 */
export class OwnerNumbers {
  #free: number[] = [];
  /** Numbers up to this one are not used again. */
  #lastRetired = 0;
  #last = 0;

  take(): number {
    return this.#free.pop() ?? ++this.#last;
  }

  /** The owner has no locks, and no requests in progress. */
  giveBack(number: number): void {
    if (number > this.#lastRetired) this.#free.push(number);
  }

  /** An earlier worker may have used the numbers up to this one. */
  skip(number: number): void {
    this.#last = Math.max(this.#last, number);
    this.retire();
  }

  /** A request may still take effect without an answer. No later owner must get its number. */
  retire(): void {
    this.#lastRetired = this.#last;
    this.#free = [];
  }
}
