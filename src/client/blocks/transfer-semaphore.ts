import { Semaphore } from '../../base/async.ts';
import { BULK_BYTES_MIN } from '../../base/limits.ts';
import type { Deadline } from '../deadline.ts';

/** Number of small transfers that may run beyond the capacity, so that they pass bulk transfers. */
export const PASSING_TRANSFERS_MAX = 16;

interface Transfer {
  readonly units: number;
  readonly bytes: number;
  readonly deadline: Deadline;
}

/**
 * A semaphore for transfers that share a link. While holders of units make progress, the deadlines
 * of the waiters do not run.
 */
export class TransferSemaphore {
  readonly #semaphore: Semaphore;
  readonly #waiters = new Set<Transfer>();
  /** Number of bulk transfers that run or wait. */
  #bulk = 0;
  #passing = 0;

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

  /** Runs `work` in its turn. Before that, it throws EINTR or ETIMEDOUT of the deadline. */
  run<T>(transfer: Transfer, work: () => Promise<T>): Promise<T> {
    if (transfer.bytes >= BULK_BYTES_MIN) {
      this.#bulk++;
      return this.#runInTurn(transfer, work).finally(() => this.#bulk--);
    }
    if (this.#bulk === 0 || this.#passing === PASSING_TRANSFERS_MAX) return this.#runInTurn(transfer, work);
    this.#passing++;
    return work().finally(() => this.#passing--);
  }

  async #runInTurn<T>(transfer: Transfer, work: () => Promise<T>): Promise<T> {
    const { units, deadline } = transfer;
    if (!this.#semaphore.tryAcquire(units)) {
      this.#waiters.add(transfer);
      await this.#semaphore
        .acquire(units, (turn) => deadline.race(turn))
        .finally(() => this.#waiters.delete(transfer));
    }
    try {
      return await work();
    } finally {
      this.progress();
      this.#semaphore.release(units);
    }
  }
}
