import { type Deferred, deferred } from '../../../base/async.ts';

interface Waiter extends Deferred<void> {
  readonly index: number;
}

/** Pending calls that wait until an index is applied. */
export class AppliedWaiters {
  #waiters: Waiter[] = [];

  get size(): number {
    return this.#waiters.length;
  }

  wait(index: number): Promise<void> {
    const waiter = { index, ...deferred() };
    this.#waiters.push(waiter);
    return waiter.promise;
  }

  advance(applied: number): void {
    if (this.#waiters.length === 0) return;
    const ready = this.#waiters.filter((w) => w.index <= applied);
    if (ready.length === 0) return;
    this.#waiters = this.#waiters.filter((w) => w.index > applied);
    for (const waiter of ready) waiter.resolve();
  }

  rejectAll(error: Error): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) waiter.reject(error);
  }
}
