import { deferred } from '../../base/async.ts';

/** Counts changes, and wakes up those who wait for the next one. */
export class ChangeSignal {
  #count = 0;
  #next = deferred();

  get count(): number {
    return this.#count;
  }

  /** Resolves with the next change. */
  get next(): Promise<void> {
    return this.#next.promise;
  }

  tell(): void {
    this.#count++;
    this.#next.resolve();
    this.#next = deferred();
  }
}
