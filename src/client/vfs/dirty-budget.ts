/** Limits the unflushed bytes of all files of a mount. */
export class DirtyBudget {
  readonly #limitBytes: number;
  #used = 0;
  #released = 0;
  #waiting: (() => void)[] = [];

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  get usedBytes(): number {
    return this.#used;
  }

  /** Number of releases. A waiter compares it to see whether there was progress. */
  get released(): number {
    return this.#released;
  }

  /** Whether writes wait for a release. */
  get contended(): boolean {
    return this.#waiting.length > 0;
  }

  /**
   * Reserves `bytes`, or returns false. If nothing else is dirty, even a write above the limit
   * succeeds.
   */
  tryReserve(bytes: number): boolean {
    if (this.#used > 0 && this.#used + bytes > this.#limitBytes) return false;
    this.#used += bytes;
    return true;
  }

  release(bytes: number): void {
    if (bytes === 0) return;
    this.#used -= bytes;
    this.#released++;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }

  /** Resolves at the next release. */
  nextRelease(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }
}
