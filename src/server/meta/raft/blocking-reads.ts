import type { BlockingStore } from '../../../core/namespace/row-view.ts';
import { RowNotLoaded } from '../../../core/namespace/types.ts';
import type { Clock } from '../../../ports/clock.ts';

/** The event loop waits so long for rows in one turn. Far below the interval of heartbeats. */
export const BLOCKING_READS_MS_MAX = 20;

/**
 * Reads the rows that a running command misses, on the event loop. Most take microseconds. On a
 * slow disk the time of a turn runs out, so that the server still sends its heartbeats.
 *
 * A command whose time has run out is applied again from its start. So a turn may also read for as
 * long as it has computed. Otherwise a long command would take a time quadratic in its rows.
 */
export class BlockingReads implements BlockingStore {
  readonly #store: BlockingStore;
  readonly #clock: Clock;
  #beganMs = 0;
  #spentMs = 0;
  #isSpent = false;

  constructor(store: BlockingStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  get isSpent(): boolean {
    return this.#isSpent;
  }

  beginTurn(): void {
    this.#beganMs = this.#clock.nowMs();
    this.#spentMs = 0;
    this.#isSpent = false;
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    const startMs = this.#clock.nowMs();
    const computedMs = startMs - this.#beganMs - this.#spentMs;
    this.#isSpent ||= this.#spentMs >= Math.max(BLOCKING_READS_MS_MAX, computedMs);
    if (this.#isSpent) throw new RowNotLoaded([key]);
    const value = this.#store.getSync(key);
    this.#spentMs += this.#clock.nowMs() - startMs;
    return value;
  }
}
