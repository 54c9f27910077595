import type { BlockingStore } from '../../../core/namespace/row-view.ts';
import { RowNotLoaded } from '../../../core/namespace/types.ts';
import type { Clock } from '../../../ports/clock.ts';

/** The event loop waits so long for rows in one turn. Far below the interval of heartbeats. */
export const BLOCKING_READS_MS_MAX = 20;

/**
 * Reads the rows that a running command misses, on the event loop. Most take microseconds. On a
 * slow disk the time of a turn runs out, so that the server still sends its heartbeats.
 */
export class BlockingReads implements BlockingStore {
  readonly #store: BlockingStore;
  readonly #clock: Clock;
  #spentMs = 0;

  constructor(store: BlockingStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  get isSpent(): boolean {
    return this.#spentMs >= BLOCKING_READS_MS_MAX;
  }

  beginTurn(): void {
    this.#spentMs = 0;
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    if (this.isSpent) throw new RowNotLoaded([key]);
    const startMs = this.#clock.nowMs();
    const value = this.#store.getSync(key);
    this.#spentMs += this.#clock.nowMs() - startMs;
    return value;
  }
}
