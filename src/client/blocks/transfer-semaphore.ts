import { Semaphore } from '../../base/async.ts';
import type { Deadline } from '../deadline.ts';

/**
 * A semaphore for transfers that share a link. While holders of units make progress, the deadlines
 * of the waiters do not run.
 */
export class TransferSemaphore {
  readonly #semaphore: Semaphore;
  readonly #waiters = new Set<{ readonly deadline: Deadline }>();

  constructor(capacity: number) {
    this.#semaphore = new Semaphore(capacity);
  }

  resize(capacity: number): void {
    this.#semaphore.resize(capacity);
  }

  /** A holder of units has made progress. */
  progress(): void {
    for (const { deadline } of this.#waiters) deadline.progress();
  }

  tryAcquire(units: number): boolean {
    return this.#semaphore.tryAcquire(units);
  }

  /** Throws EINTR or ETIMEDOUT of the deadline; then nothing is taken. */
  async acquire(units: number, deadline: Deadline): Promise<void> {
    if (this.#semaphore.tryAcquire(units)) return;
    const waiter = { deadline };
    this.#waiters.add(waiter);
    try {
      await this.#semaphore.acquire(units, (turn) => deadline.race(turn));
    } finally {
      this.#waiters.delete(waiter);
    }
  }

  release(units: number): void {
    this.progress();
    this.#semaphore.release(units);
  }
}
