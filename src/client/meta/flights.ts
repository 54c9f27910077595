import type { Deadline } from '../deadline.ts';

/** The key of a getattr. */
export const attrFlight = (ino: number): string => `a${ino}`;

/** The requests under way, by what they read. */
export class Flights {
  readonly #flights = new Map<string, Promise<unknown>>();

  /** It never rejects. */
  underway(key: string): Promise<unknown> | undefined {
    return this.#flights.get(key);
  }

  /**
   * Concurrent reads of the same key share one request. A read that joins a request takes the
   * result only from the cache. A reply that was not cached may be older than the read.
   */
  async share<T>(
    key: string,
    cached: () => T | undefined,
    fetch: (deadline: Deadline) => Promise<T>,
    deadline: Deadline,
  ): Promise<T> {
    const underway = this.#flights.get(key);
    if (underway !== undefined) {
      await deadline.race(underway);
      const joined = cached();
      if (joined !== undefined) return joined;
    }
    const fetched = fetch(deadline);
    const settled = fetched.then(ignore, ignore);
    this.#flights.set(key, settled);
    try {
      const value = await fetched;
      // A commit that was answered meanwhile may have left a newer value in the cache.
      return cached() ?? value;
    } finally {
      if (this.#flights.get(key) === settled) this.#flights.delete(key);
    }
  }
}

function ignore(): void {
  // The read that sent the request throws the error.
}
