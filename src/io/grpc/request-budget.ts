import { KIB, MIB } from '../../base/limits.ts';

/** Memory of a request besides its bytes: the decoded fields, and the promises of its handler. */
export const REQUEST_OVERHEAD_BYTES = 1 * KIB;
/** Above the limit, a stream still has this much. So small requests pass those of other streams. */
const SMALL_SHARE_BYTES = 64 * KIB;
/**
 * The same for a stream of blocks none of whose requests waits in a queue. Puts of clients wait for
 * copies on other streams, so those must keep their speed while the puts fill the budget.
 */
const MOVING_SHARE_BYTES = 16 * MIB;

/** Bytes of the unanswered requests on all streams of one service. */
export class RequestBudget {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get isSpent(): boolean {
    return this.#bytes >= this.#bytesMax;
  }

  /** Negative `bytes` give room back. */
  add(bytes: number): void {
    this.#bytes += bytes;
  }
}

/**
 * The part of one stream. A stream without requests is never over its share. So no stream waits for
 * the requests of another one, and servers cannot wait for each other in a circle.
 */
export class StreamShare {
  readonly #budget: RequestBudget;
  #bytes = 0;
  /** Requests that wait in a queue of the server. */
  waiting = 0;

  constructor(budget: RequestBudget) {
    this.#budget = budget;
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    this.#budget.add(bytes);
  }

  get isExceeded(): boolean {
    return this.#budget.isSpent && this.#bytes > SMALL_SHARE_BYTES;
  }

  /** Whether a stream of blocks must not be read until one of its requests has ended. */
  get mustPause(): boolean {
    return this.isExceeded && (this.waiting > 0 || this.#bytes >= MOVING_SHARE_BYTES);
  }
}
