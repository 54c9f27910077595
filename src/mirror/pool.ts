import { deferred } from '../base/async.ts';

/**
 * Runs tasks that may add further ones, a limited number at a time. The newest comes first, so a
 * walk of a tree keeps few of them waiting.
 */
export class Pool {
  readonly #limit: number;
  readonly #waiting: (() => Promise<void>)[] = [];
  #running = 0;
  #idle = deferred();
  #failure: { readonly error: unknown } | undefined;

  constructor(limit: number) {
    this.#limit = limit;
  }

  add(task: () => Promise<void>): void {
    this.#waiting.push(task);
    if (this.#running < this.#limit) void this.#work();
  }

  /** Resolves when all tasks are done. After a failure no task begins, and it throws that. */
  async finish(): Promise<void> {
    if (this.#running > 0) await this.#idle.promise;
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  async #work(): Promise<void> {
    this.#running++;
    try {
      while (this.#waiting.length > 0 && this.#failure === undefined) await this.#waiting.pop()!();
    } catch (error) {
      this.#failure ??= { error };
    }
    if (--this.#running > 0) return;
    this.#idle.resolve();
    this.#idle = deferred();
  }
}
