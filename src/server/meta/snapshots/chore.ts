import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { isTransient } from '../replica.ts';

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
  #running: Promise<void> | undefined;
  #isDue = false;

  constructor(components: ChoreComponents, options: ChoreOptions) {
    this.#c = components;
    this.#options = options;
    components.signal.addEventListener('abort', () => this.#timer?.cancel());
  }

  /** Resolves after a run that has begun after the call. Never rejects. */
  wake(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#isDue = true;
    this.#running ??= this.#runWhileDue();
    return this.#running;
  }

  /** Begins a run, unless one is under way or planned. */
  soon(): void {
    if (this.#timer === undefined && this.#running === undefined) void this.wake();
  }

  async #runWhileDue(): Promise<void> {
    const { timers, logger, signal, isFenced } = this.#c;
    const { run, failure, intervalMs } = this.#options;
    let goesOn: boolean;
    do {
      this.#isDue = false;
      // A skipped run is awaited too. Otherwise `wake` would set `#running` after its reset below.
      goesOn = await (isFenced?.() ||
        run().catch((error: unknown) => {
          if (!isTransient(error) && !signal.aborted) logger.error({ err: error }, failure);
          return true;
        }));
    } while (this.#isDue && !signal.aborted);
    this.#running = undefined;
    if (goesOn && !signal.aborted) this.#timer = timers.after(intervalMs, () => void this.wake());
  }
}
