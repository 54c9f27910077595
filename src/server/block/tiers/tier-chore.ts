import { forEachLimited } from '../../../base/async.ts';
import { Chore, UNTIL_WOKEN } from '../../../ports/chore.ts';
import { ObjectStoreError } from '../../../ports/object-store.ts';
import { BlockRequestError } from '../wire.ts';
import { FORMS_IN_FLIGHT_MAX, RETRY_INTERVAL_MS, ROUND_INTERVAL_MS_DEFAULT } from './limits.ts';
import type { TierParts } from './parts.ts';

/** A round ends after so many failures in a row. The cause is then not in single blocks. */
const FAILURES_IN_A_ROW_MAX = 16;

/** One run of a TierChore. */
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

/** A chore in rounds. It plans none by itself: each answer of the leader calls `poll`. */
export abstract class TierChore extends Chore {
  /** For the log and the status, such as `conversion`. */
  protected abstract readonly name: string;
  protected readonly parts: TierParts;
  #occasion: string | undefined;
  #endedMs = 0;
  /** The last round that has ended. Undefined if there is nothing to do. */
  last: Round | undefined;

  constructor(parts: TierParts) {
    super(parts, { intervalMs: UNTIL_WOKEN, failure: 'a round has failed', run: () => this.#round() });
    this.parts = parts;
  }

  /** Undefined: there is nothing to do. A round begins at once when the result changes. */
  protected abstract occasion(): string | undefined;
  /** The pause between two rounds. */
  protected intervalMs(): number {
    return this.parts.options.scrub.intervalMs ?? ROUND_INTERVAL_MS_DEFAULT;
  }
  protected abstract run(round: Round): Promise<void>;

  get problem(): string | undefined {
    return this.last?.problem && `${this.name} waits: ${this.last.problem}`;
  }

  poll(): void {
    if (this.isRunning) return;
    const occasion = this.occasion();
    if (occasion === undefined) {
      [this.last, this.#occasion] = [undefined, undefined];
      return;
    }
    const intervalMs = Math.min(this.intervalMs(), this.last?.left ? RETRY_INTERVAL_MS : UNTIL_WOKEN);
    const isDue = this.parts.timers.nowMs() - this.#endedMs >= intervalMs;
    if (isDue || occasion !== this.#occasion) void this.wake();
  }

  async #round(): Promise<void> {
    const { timers, logger, signal } = this.parts;
    const round = new Round(signal);
    this.#occasion = this.occasion();
    try {
      await this.run(round);
    } catch (error) {
      signal.throwIfAborted();
      if (!isExpected(error)) logger.error({ err: error }, `${this.name} has failed`);
      round.left++;
      round.problem = (error as Error).message;
    }
    if (round.problem !== undefined && this.last?.problem === undefined) {
      logger.warn({ reason: round.problem }, `${this.name} waits`);
    }
    this.last = round;
    this.#endedMs = timers.nowMs();
  }
}
