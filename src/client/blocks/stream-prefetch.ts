import type { BlockName } from '../../ports/block-service.ts';
import { PREFETCHES_IN_FLIGHT_MAX } from '../limits.ts';

/**
 * The read-ahead of dozens of streams, or the small blocks of a chunk with overwritten pages. A
 * reader fetches a block that found no place itself.
 */
const WAITING_MAX = 2_048;

/** Undefined if the block needs no fetch. The promise never rejects. */
type Fetch = (id: BlockName) => Promise<void> | undefined;

/** Fetches the read-ahead of all streams in its order, a limited number of blocks at a time. */
export class StreamPrefetch {
  readonly #fetch: Fetch;
  readonly #waiting = new Set<BlockName>();
  #inFlight = 0;

  constructor(fetch: Fetch) {
    this.#fetch = fetch;
  }

  add(id: BlockName): void {
    if (this.#waiting.size < WAITING_MAX) this.#waiting.add(id);
    this.#start();
  }

  /** A reader needs the block now. If it still waits here, its fetch begins. */
  hurry(id: BlockName): void {
    if (this.#waiting.has(id)) this.#begin(id);
  }

  #start(): void {
    for (const id of this.#waiting) {
      if (this.#inFlight >= PREFETCHES_IN_FLIGHT_MAX) return;
      this.#begin(id);
    }
  }

  #begin(id: BlockName): void {
    this.#waiting.delete(id);
    const fetched = this.#fetch(id);
    if (fetched === undefined) return;
    this.#inFlight++;
    void fetched.then(() => {
      this.#inFlight--;
      this.#start();
    });
  }
}
