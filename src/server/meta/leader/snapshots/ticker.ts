import type { HistoryRow } from '../../../../gen/ringfs/v1/rows.ts';
import type { ChoreComponents } from '../../../../ports/chore.ts';
import type { Instant, TimerHandle } from '../../../../ports/clock.ts';
import { TICK_IDLE_MS, TICK_INTERVAL_MS, TICK_QUIET_MS } from '../../limits.ts';
import { proposeCommand } from '../../replica/propose.ts';
import { isTransient, type Replica } from '../../replica/replica.ts';

export interface TickerComponents extends ChoreComponents {
  readonly replica: Replica;
  /** The last command for which `changed` has been called if it changed the tree. */
  readonly noticedIndex: () => number;
  /** Called when reads see a new moment. */
  readonly onTick: () => void;
  /** For more metadata. */
  readonly roomBytes: () => number;
}

/** Changes that no moment has yet. */
interface Pending {
  readonly firstMs: number;
  lastMs: number;
  lastTime: Instant;
}

/**
 * Makes the moments of history. It prefers a pause in the changes, because a file that is being
 * saved is empty for an instant.
 */
export class Ticker {
  readonly #c: TickerComponents;
  #isOn = false;
  /** What to add to the monotonic clock for Moment.elapsedMs. */
  #offsetMs: number | undefined;
  #pending: Pending | undefined;
  #tickedMs = Number.NEGATIVE_INFINITY;
  #timer: TimerHandle | undefined;
  #newest: Promise<number> = Promise.resolve(0);

  constructor(components: TickerComponents) {
    this.#c = components;
    components.signal.addEventListener('abort', () => this.#timer?.cancel());
  }

  /** Must be called when a term begins with history, and after each change of a retention. */
  follow({ keepSeconds, newest }: HistoryRow): void {
    this.#offsetMs ??= (newest?.elapsedMs ?? 0) - this.#c.timers.nowMs();
    const wasOn = this.#isOn;
    this.#isOn = keepSeconds > 0;
    // The last leader may have left changes without a moment.
    if (!wasOn) this.changed();
  }

  /** The present, as Moment.elapsedMs. */
  elapsedMs(): number {
    return Math.floor(this.#c.timers.nowMs() + (this.#offsetMs ?? 0));
  }

  /** A command has changed the tree. */
  changed(): void {
    if (!this.#isOn) return;
    const { timers } = this.#c;
    const [nowMs, lastTime] = [timers.nowMs(), timers.wallTime()];
    if (this.#pending !== undefined) {
      this.#pending.lastMs = nowMs;
      this.#pending.lastTime = lastTime;
      return;
    }
    this.#pending = { firstMs: nowMs, lastMs: nowMs, lastTime };
    this.#wait();
  }

  /**
   * Resolves with a moment that has all applied changes, or with 0 if the cluster keeps no history.
   * Throws what Replica.propose throws.
   */
  cut(): Promise<number> {
    if (!this.#isOn) return Promise.resolve(0);
    return this.#pending === undefined ? this.#newest : this.#tick(this.#pending);
  }

  #wait(): void {
    const { timers, signal, roomBytes, isFenced } = this.#c;
    this.#timer?.cancel();
    if (signal.aborted || !this.#isOn) {
      this.#pending = undefined;
      return;
    }
    const pending = this.#pending;
    if (pending === undefined) {
      // The next leader knows only the time that a moment has recorded.
      this.#timer = timers.after(TICK_IDLE_MS, () => this.changed());
      return;
    }
    const wantedMs = Math.min(pending.lastMs + TICK_QUIET_MS, pending.firstMs + TICK_INTERVAL_MS);
    const leftMs = Math.max(wantedMs, this.#tickedMs + TICK_INTERVAL_MS) - timers.nowMs();
    if (leftMs <= 0 && roomBytes() > 0 && !isFenced?.()) void this.#tick(pending);
    else this.#timer = timers.after(leftMs > 0 ? leftMs : TICK_INTERVAL_MS, () => this.#wait());
  }

  #tick({ lastTime }: Pending): Promise<number> {
    const { replica, timers, logger, noticedIndex } = this.#c;
    this.#pending = undefined;
    this.#tickedMs = timers.nowMs();
    this.#wait();
    const quiet = { quietIndex: noticedIndex(), quietSince: lastTime };
    const value = { time: timers.wallTime(), elapsedMs: this.elapsedMs(), ...quiet };
    this.#newest = proposeCommand(replica, { $case: 'tick', value }).then(({ outcome }) => outcome.value);
    this.#newest.then(this.#c.onTick, (error: unknown) => {
      if (!isTransient(error)) logger.error({ err: error }, 'a moment of history was not made');
      this.changed();
    });
    return this.#newest;
  }
}
