import { type Deferred, deferred } from '../../../base/async.ts';
import type { ReadState } from '../../../core/raft/types.ts';

/**
 * Shares heartbeat rounds between readers. A reader may only use a round that starts after its
 * request. So all readers that arrive during a round share the next one.
 */
export class ReadRounds {
  readonly #start: (context: number) => void;
  readonly #refused: () => Error;
  #nextContext = 1;
  #current: { readonly context: number; readonly callers: readonly Deferred<number>[] } | undefined;
  #waiting: Deferred<number>[] = [];

  /**
   * `start` requests a read index from the core under the given context. `refused` creates the
   * error for readers whose round the core has given up.
   */
  constructor(start: (context: number) => void, refused: () => Error) {
    this.#start = start;
    this.#refused = refused;
  }

  /** Resolves with the index that must be applied before the read. */
  join(): Promise<number> {
    const caller = deferred<number>();
    this.#waiting.push(caller);
    if (this.#current === undefined) this.#begin();
    return caller.promise;
  }

  onReadStates(states: readonly ReadState[]): void {
    for (const state of states) {
      const round = this.#current;
      if (round === undefined || round.context !== state.context) continue;
      this.#current = undefined;
      for (const caller of round.callers) {
        if (state.index === undefined) caller.reject(this.#refused());
        else caller.resolve(state.index);
      }
      if (this.#waiting.length > 0) this.#begin();
    }
  }

  rejectAll(error: Error): void {
    const callers = [...(this.#current?.callers ?? []), ...this.#waiting];
    this.#current = undefined;
    this.#waiting = [];
    for (const caller of callers) caller.reject(error);
  }

  #begin(): void {
    this.#current = { context: this.#nextContext++, callers: this.#waiting };
    this.#waiting = [];
    this.#start(this.#current.context);
  }
}
