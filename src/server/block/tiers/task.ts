import { forEachLimited } from '../../../base/async.ts';
import { ObjectStoreError } from '../../../ports/object-store.ts';
import { BlockRequestError } from '../wire.ts';
import { FORMS_IN_FLIGHT_MAX, RETRY_INTERVAL_MS } from './limits.ts';
import type { TierParts } from './parts.ts';

/** A round ends after so many failures in a row. The cause is then not in single blocks. */
const FAILURES_IN_A_ROW_MAX = 16;

/** One pass of a task. */
export class Round {
  /** Items that a later round should try again. */
  left = 0;
  thin = 0;
  lost = 0;
  crowded = 0;
  problem: string | undefined;
  readonly #signal: AbortSignal;
  #failuresInARow = 0;

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  /** Works on several items at a time. One that fails is left for later. */
  each<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
    return forEachLimited(items, FORMS_IN_FLIGHT_MAX, async (item) => {
      this.#signal.throwIfAborted();
      try {
        await work(item);
        this.#failuresInARow = 0;
      } catch (error) {
        if (!isExpected(error) || ++this.#failuresInARow >= FAILURES_IN_A_ROW_MAX) throw error;
        this.left++;
        this.problem = error.message;
      }
    });
  }
}

const isExpected = (error: unknown): error is Error =>
  error instanceof ObjectStoreError || error instanceof BlockRequestError;

export interface TaskPlan {
  /** For the log and the status, such as `conversion`. */
  readonly name: string;
  /** Undefined: there is nothing to do. A round begins at once when the text changes. */
  occasion(): string | undefined;
  /** The pause between two rounds. */
  intervalMs(): number;
  run(round: Round): Promise<void>;
}

/**
 * Background work in rounds, one at a time. It has no timer: each answer of the leader calls
 * `poll`.
 */
export class Task {
  readonly #parts: TierParts;
  readonly #plan: TaskPlan;
  #running: Promise<void> | undefined;
  #occasion: string | undefined;
  #endedMs = 0;
  /** The last round that has ended. Undefined if there is nothing to do. */
  last: Round | undefined;

  constructor(parts: TierParts, plan: TaskPlan) {
    this.#parts = parts;
    this.#plan = plan;
  }

  get problem(): string | undefined {
    return this.last?.problem && `${this.#plan.name} waits: ${this.last.problem}`;
  }

  poll(): void {
    if (this.#running !== undefined) return;
    const occasion = this.#plan.occasion();
    if (occasion === undefined) {
      [this.last, this.#occasion] = [undefined, undefined];
      return;
    }
    const intervalMs = Math.min(
      this.#plan.intervalMs(),
      this.last?.left ? RETRY_INTERVAL_MS : Number.POSITIVE_INFINITY,
    );
    const isDue = this.#parts.timers.nowMs() - this.#endedMs >= intervalMs;
    if (isDue || occasion !== this.#occasion) void this.#begin();
  }

  /** Resolves after a whole round that has begun after the call. Never rejects. */
  async now(): Promise<void> {
    await this.#running;
    await (this.#running ?? this.#begin());
  }

  /** Never rejects. */
  async ended(): Promise<void> {
    await this.#running;
  }

  #begin(): Promise<void> {
    this.#occasion = this.#plan.occasion();
    this.#running = this.#run().finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  async #run(): Promise<void> {
    const { timers, logger, signal } = this.#parts;
    const round = new Round(signal);
    try {
      await this.#plan.run(round);
    } catch (error) {
      if (signal.aborted) return;
      if (!isExpected(error)) logger.error({ err: error }, `${this.#plan.name} has failed`);
      round.left++;
      round.problem = (error as Error).message;
    }
    if (round.problem !== undefined && this.last?.problem === undefined) {
      logger.warn({ reason: round.problem }, `${this.#plan.name} waits`);
    }
    this.last = round;
    this.#endedMs = timers.nowMs();
  }
}
