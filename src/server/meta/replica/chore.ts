import { type Deferred, deferred } from '../../../base/async.ts';
import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { isTransient } from './replica.ts';

export interface ChoreComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  /** Aborted when the term ends. */
  readonly signal: AbortSignal;
  /**
   * The metadata may be that of an old disk. Its log must not grow then: once the entries that the
   * block nodes know are compacted, nothing tells it from the right one.
   */
  readonly isFenced?: () => boolean;
}

export interface ChoreOptions {
  readonly intervalMs: number;
  /** The line in the log if a run fails. */
  readonly failure: string;
  /** Resolves with false if there will be no work before the next `wake`. */
  readonly run: () => Promise<boolean>;
}

/** Work of the leader that is repeated while there is any, one run at a time. */
export class Chore {
  readonly #c: ChoreComponents;
  readonly #options: ChoreOptions;
  #timer: TimerHandle | undefined;
  #isRunning = false;
  /** The end of the run that is asked for and has not begun. */
  #due: Deferred<void> | undefined;

  constructor(components: ChoreComponents, options: ChoreOptions) {
    this.#c = components;
    this.#options = options;
    components.signal.addEventListener('abort', () => this.#timer?.cancel());
  }

  /** Resolves after the first run that begins after the call. Never rejects. */
  wake(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#due ??= deferred();
    const { promise } = this.#due;
    if (!this.#isRunning) void this.#runWhileDue();
    return promise;
  }

  /** Begins a run, unless one is under way or planned. */
  soon(): void {
    if (this.#timer === undefined && !this.#isRunning) void this.wake();
  }

  async #runWhileDue(): Promise<void> {
    const { timers, logger, signal, isFenced } = this.#c;
    const { run, failure, intervalMs } = this.#options;
    this.#isRunning = true;
    let goesOn = false;
    for (let due = this.#due; due !== undefined; due = this.#due) {
      this.#due = undefined;
      goesOn =
        signal.aborted ||
        isFenced?.() ||
        (await run().catch((error: unknown) => {
          if (!isTransient(error) && !signal.aborted) logger.error({ err: error }, failure);
          return true;
        }));
      due.resolve();
    }
    this.#isRunning = false;
    if (goesOn && !signal.aborted) this.#timer = timers.after(intervalMs, () => void this.wake());
  }
}
