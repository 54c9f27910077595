import { KeyRefused } from '../ports/key-refused.ts';

/** Whether the leader refuses the key of this client. While it does, no operation waits. */
export class Refusal {
  readonly #listeners = new Set<(error: KeyRefused) => void>();
  #error: KeyRefused | undefined;

  get error(): KeyRefused | undefined {
    return this.#error;
  }

  begin(reason: string): void {
    const error = new KeyRefused(reason);
    this.#error = error;
    for (const listener of [...this.#listeners]) listener(error);
  }

  end(): void {
    this.#error = undefined;
  }

  /** Returns a function that removes the listener. */
  onBegin(listener: (error: KeyRefused) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
