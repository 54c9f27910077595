import type { Timers } from '../../../ports/clock.ts';

interface Waiting {
  readonly isReply: boolean;
  readonly forward: () => void;
}

/**
 * Keeps the messages of the leader in their order on the way through a relay. Clients rely on it.
 * A recall must follow the reply that gave the lease. A grant must precede the answer to the batch
 * that gives it back.
 *
 * A push is written at once, but a reply reaches the stream through promises. So a push waits for
 * the next turn of the event loop, and later replies wait behind it.
 */
export class RelayOrder {
  readonly #timers: Timers;
  /**
   * Empty, or the first message is a push that waits for a timer. A message waits one turn, and at
   * most one more for each reply before it. So the client's open calls limit the wait.
   */
  readonly #waiting: Waiting[] = [];

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Calls `forward` when all earlier messages are on the client's stream. */
  push(forward: () => void): void {
    if (this.#waiting.length === 0) this.#timers.after(0, () => this.#turn());
    this.#waiting.push({ isReply: false, forward });
  }

  /** To be called when a reply arrives. It must wait for the result, unless that is undefined. */
  reply(): Promise<void> | undefined {
    if (this.#waiting.length === 0) return undefined;
    return new Promise((forward) => this.#waiting.push({ isReply: true, forward }));
  }

  #turn(): void {
    const waiting = this.#waiting;
    const next = waiting.findIndex(({ isReply }, at) => !isReply && waiting[at - 1]?.isReply === true);
    if (next >= 0) this.#timers.after(0, () => this.#turn());
    for (const { forward } of waiting.splice(0, next < 0 ? waiting.length : next)) forward();
  }
}
