import { Backoff, type BackoffOptions } from '../../base/backoff.ts';
import type { Timers } from '../../ports/clock.ts';
import { CliError } from '../../text/cli-error.ts';
import { Child, type Command } from './child.ts';

/** The pause doubles after each attempt that has failed, and begins anew after any other. */
export type Attempt = 'done' | 'failed';

/**
 * Keeps one child process running. Its user decides what an attempt is. Only the keeper of a mount
 * has a loop of its own, because its workers overlap during a takeover.
 */
export class Supervisor {
  readonly #timers: Timers;
  readonly #pause: BackoffOptions;
  readonly #halt = new AbortController();
  #child: Child | undefined;

  constructor(timers: Timers, pause: BackoffOptions) {
    this.#timers = timers;
    this.#pause = pause;
  }

  /** Undefined while no child runs. */
  get child(): Child | undefined {
    return this.#child?.isRunning === true ? this.#child : undefined;
  }

  get isHalted(): boolean {
    return this.#halt.signal.aborted;
  }

  /** Throws CliError after `halt`, so that no child outlives a stop. */
  start(command: Command): Child {
    if (this.isHalted) throw new CliError('stopped before the start of a process');
    this.#child = new Child(command);
    return this.#child;
  }

  /**
   * Repeats `attempt` until `halt`. An attempt may start a child, and then waits for its end.
   * Rejects if an attempt throws before `halt`.
   */
  async repeat(attempt: (isFirst: boolean) => Promise<Attempt>): Promise<void> {
    const backoff = new Backoff(this.#pause);
    try {
      for (let isFirst = true; !this.isHalted; isFirst = false) {
        if ((await attempt(isFirst)) === 'done') backoff.reset();
        await this.#timers.sleep(backoff.nextMs(), this.#halt.signal);
      }
    } catch (error) {
      if (!this.isHalted) throw error;
    }
  }

  /** Ends the restarts. A child that runs goes on. */
  halt(): void {
    this.#halt.abort();
  }

  /** Halts, and stops the child as `Child.stop` does. */
  async stop(signal: NodeJS.Signals, graceMs: number): Promise<boolean> {
    this.halt();
    return (await this.child?.stop(signal, graceMs, this.#timers)) ?? true;
  }
}
