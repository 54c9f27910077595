import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import { COMMIT_PAUSE_MS_MAX } from '../limits.ts';

/**
 * The pause between two commits of a queue. Most clients send their next command when they get a
 * reply. Without a pause they would just miss the next commit, and form two groups that take turns.
 *
 * The pause ends when as many commands have come as were answered. It lasts at most half as long
 * as the commit did, which bounds the loss if the clients send nothing.
 */
export class CommitPause {
  readonly #timers: Pick<Timers, 'nowMs' | 'after'>;
  #beganMs = 0;
  #endsMs = 0;
  #commandsLeft = 0;
  #waiter: { readonly timer: TimerHandle; readonly resolve: () => void } | undefined;

  constructor(timers: Pick<Timers, 'nowMs' | 'after'>) {
    this.#timers = timers;
  }

  commitBegins(): void {
    this.#beganMs = this.#timers.nowMs();
  }

  /** The commit has ended, and so many commands have got their replies. */
  answered(commands: number): void {
    const nowMs = this.#timers.nowMs();
    this.#endsMs = nowMs + Math.min((nowMs - this.#beganMs) / 2, COMMIT_PAUSE_MS_MAX);
    this.#commandsLeft = commands;
  }

  commandCame(): void {
    if (--this.#commandsLeft === 0) this.end();
  }

  /** Resolves at the end of the pause. Undefined if it is over. */
  wait(): Promise<void> | undefined {
    // A timer cannot wait for less than a millisecond.
    const leftMs = Math.floor(this.#endsMs - this.#timers.nowMs());
    if (this.#commandsLeft <= 0 || leftMs <= 0) return undefined;
    return new Promise((resolve) => {
      this.#waiter = { resolve, timer: this.#timers.after(leftMs, () => this.end()) };
    });
  }

  end(): void {
    this.#commandsLeft = 0;
    this.#waiter?.timer.cancel();
    this.#waiter?.resolve();
    this.#waiter = undefined;
  }
}
