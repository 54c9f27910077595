import { onAbort } from '../base/abort.ts';
import { type Deferred, deferred } from '../base/async.ts';
import { TransientError } from '../base/backoff.ts';
import type { TimerHandle, Timers } from './clock.ts';
import type { Logger } from './logger.ts';

/** A timer refuses a delay of more than about 24 days. */
const TIMER_MS_MAX = 20 * 24 * 3_600_000;

/** The pause of a chore that has no work until a caller asks for a run. */
export const UNTIL_WOKEN = Number.POSITIVE_INFINITY;

export interface ChoreComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  /** Stops the chore, for example when the term of a leader ends. */
  readonly signal: AbortSignal;
  /** While it returns true, runs are left out, and the chore looks again after each interval. */
  readonly isFenced?: () => boolean;
}

/** The time until the next run, in milliseconds. Nothing: `intervalMs`. */
// biome-ignore lint/suspicious/noConfusingVoidType: most runs return nothing
type Pause = number | void;

export interface ChoreOptions {
  readonly intervalMs: number;
  readonly run: (signal: AbortSignal) => Pause | Promise<Pause>;
  /**
   * The line in the log if a run fails with another error than a TransientError, or a function that
   * handles all errors. The failure of a stopped chore is ignored.
   */
  readonly failure: string | ((error: unknown) => Pause);
}

/** Background work in runs, one at a time, with a pause after each. */
export class Chore {
  readonly #c: Omit<ChoreComponents, 'signal'>;
  readonly #options: ChoreOptions;
  readonly #abort = new AbortController();
  /** The time of the next planned run. */
  #dueMs = UNTIL_WOKEN;
  #timer: TimerHandle | undefined;
  /** The end of the run that is asked for and has not begun. */
  #asked: Deferred<void> | undefined;
  #running: Deferred<void> | undefined;

  /** No run is planned yet. */
  constructor(components: Omit<ChoreComponents, 'signal'> & Partial<ChoreComponents>, options: ChoreOptions) {
    const { signal } = components;
    this.#c = components;
    this.#options = options;
    if (signal?.aborted) this.#abort.abort(signal.reason);
    onAbort(signal, () => void this.stop(signal?.reason));
  }

  /** Aborted when the chore stops. A long run must watch it. */
  protected get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Plans the first run, after one interval. */
  start(): void {
    this.runAfter(this.#options.intervalMs);
  }

  /** Replaces the plan for the next run. A run under way can still name a shorter pause. */
  runAfter(delayMs: number): void {
    this.#dueMs = this.#c.timers.nowMs() + delayMs;
    this.#setTimer(delayMs);
  }

  /** Settles as the first run that begins after the call. Rejects if the chore stops before it. */
  runNow(): Promise<void> {
    this.#asked ??= deferred();
    const { promise } = this.#asked;
    if (!this.isRunning) void this.#runWhileAsked();
    return promise;
  }

  /** Like `runNow`, but never rejects. */
  wake(): Promise<void> {
    return this.runNow().catch(() => undefined);
  }

  /** Begins a run, unless one is under way or planned. */
  soon(): void {
    if (this.#dueMs === UNTIL_WOKEN && !this.isRunning) void this.wake();
  }

  /** Resolves when no run is under way. */
  async idle(): Promise<void> {
    await this.#running?.promise;
  }

  /** Aborts `signal` with `reason`, and resolves when the last run has ended. */
  stop(reason?: unknown): Promise<void> {
    this.#abort.abort(reason);
    this.#timer?.cancel();
    return this.idle();
  }

  #setTimer(delayMs: number): void {
    const { timers } = this.#c;
    this.#timer?.cancel();
    if (this.isRunning || this.signal.aborted || delayMs === UNTIL_WOKEN) return;
    this.#timer = timers.after(Math.min(Math.max(0, delayMs), TIMER_MS_MAX), () => {
      const leftMs = this.#dueMs - timers.nowMs();
      if (leftMs > 0) this.#setTimer(leftMs);
      else void this.wake();
    });
  }

  async #runWhileAsked(): Promise<void> {
    const { timers, isFenced } = this.#c;
    const running = deferred();
    this.#running = running;
    this.#timer?.cancel();
    let pause: Pause = UNTIL_WOKEN;
    for (let asked = this.#asked; asked !== undefined; asked = this.#asked) {
      this.#asked = undefined;
      this.#dueMs = UNTIL_WOKEN;
      try {
        this.signal.throwIfAborted();
        pause = isFenced?.() ? undefined : await this.#options.run(this.signal);
        asked.resolve();
      } catch (error) {
        pause = this.signal.aborted ? undefined : this.#failed(error);
        asked.reject(error);
      }
    }
    this.#running = undefined;
    this.runAfter(Math.min(pause ?? this.#options.intervalMs, this.#dueMs - timers.nowMs()));
    running.resolve();
  }

  #failed(error: unknown): Pause {
    const { failure } = this.#options;
    if (typeof failure === 'function') return failure(error);
    if (!(error instanceof TransientError)) this.#c.logger.error({ err: error }, failure);
  }
}
