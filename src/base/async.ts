import { type AbortSignalLike, offAbort, onAbort } from './abort.ts';
import { assert } from './assert.ts';

export interface Deferred<T> {
  readonly promise: Promise<T>;
  readonly resolve: (value: T | PromiseLike<T>) => void;
  readonly reject: (reason: unknown) => void;
}

/** A promise that other code settles. Node.js 20 has no Promise.withResolvers. */
export function deferred<T = void>(): Deferred<T> {
  let resolve!: Deferred<T>['resolve'];
  let reject!: Deferred<T>['reject'];
  const promise = new Promise<T>((onResolve, onReject) => {
    resolve = onResolve;
    reject = onReject;
  });
  return { promise, resolve, reject };
}

/**
 * Settles as `promise` does, or rejects with `reason()` once `signal` is aborted. The work behind
 * `promise` goes on then, and its outcome is ignored.
 */
export function raceAbort<T>(
  promise: Promise<T>,
  signal: AbortSignalLike | undefined,
  reason: () => unknown = () => signal?.reason,
): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    const fail = (error: unknown): void => {
      offAbort(signal, abort);
      reject(error);
    };
    const abort = (): void => fail(reason());
    if (signal.aborted) abort();
    else onAbort(signal, abort);
    promise.then((value) => {
      offAbort(signal, abort);
      resolve(value);
    }, fail);
  });
}

/** Resolves with true once `promise` settles, or with false after `ms`. */
export function settlesWithin(
  promise: Promise<unknown>,
  ms: number,
  timers: { after(ms: number, callback: () => void): { cancel(): void } },
): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = timers.after(ms, () => resolve(false));
    const settled = (): void => {
      timer.cancel();
      resolve(true);
    };
    promise.then(settled, settled);
  });
}

/** Runs `work` again at once after an error that `isPassing`, at most `triesMax` times in all. */
export async function retrying<T>(
  triesMax: number,
  isPassing: (error: unknown) => boolean,
  work: () => Promise<T>,
): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await work();
    } catch (error) {
      if (tries >= triesMax || !isPassing(error)) throw error;
    }
  }
}

/**
 * Runs `call` once at a time. Callers share a call, but only one that begins after their own, so no
 * result is too old.
 */
export function sharedCalls<T>(call: () => Promise<T>): () => Promise<T> {
  let running: Promise<unknown> = Promise.resolve();
  let next: Promise<T> | undefined;
  return () => {
    next ??= running.then(() => {
      next = undefined;
      return call();
    });
    running = next.then(
      () => undefined,
      () => undefined,
    );
    return next;
  };
}

type Task = () => Promise<unknown>;

/**
 * Runs tasks beside its caller, at most `limit` at a time. After a failure no further task begins.
 * The first failure is thrown only when no task runs, so the caller may then close what they use.
 */
export class TaskGroup {
  readonly #limit: number;
  readonly #waiting: Task[] = [];
  #workers = 0;
  #workerEnded = deferred();
  #failure: { readonly error: unknown } | undefined;

  constructor(limit: number) {
    assert(limit > 0, 'a task group runs tasks');
    this.#limit = limit;
  }

  get hasFailed(): boolean {
    return this.#failure !== undefined;
  }

  /** Tasks may call it. The newest task begins first, so a walk of a tree keeps few waiting. */
  add(task: Task): void {
    this.#waiting.push(task);
    if (this.#workers < this.#limit) void this.#work();
  }

  /** Resolves when the task has begun. Throws the failure of an earlier task. */
  async start(task: Task): Promise<void> {
    while (this.#workers >= this.#limit) await this.#workerEnded.promise;
    if (this.hasFailed) await this.finish();
    this.add(task);
  }

  /** Resolves when all tasks are done. Throws the first failure. */
  async finish(): Promise<void> {
    while (this.#workers > 0) await this.#workerEnded.promise;
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  async #work(): Promise<void> {
    this.#workers++;
    try {
      while (this.#waiting.length > 0 && !this.hasFailed) await this.#waiting.pop()!();
    } catch (error) {
      this.#failure ??= { error };
    }
    this.#workers--;
    this.#workerEnded.resolve();
    this.#workerEnded = deferred();
  }
}

/** Runs `task` for each item in a TaskGroup. The items begin in their order. */
export function forEachLimited<T>(
  items: readonly T[],
  limit: number,
  task: (item: T) => Promise<unknown>,
): Promise<void> {
  if (items.length === 0) return Promise.resolve();
  const tasks = new TaskGroup(limit);
  let next = 0;
  const runNext = (): Promise<unknown> => task(items[next++]!);
  for (let count = items.length; count > 0; count--) tasks.add(runNext);
  return tasks.finish();
}

/** `forEachLimited` for items that need not fit into memory. It takes one when a task can begin. */
export async function forEachOf<T>(
  items: AsyncIterable<T> | Iterable<T>,
  limit: number,
  task: (item: T) => Promise<unknown>,
): Promise<void> {
  const tasks = new TaskGroup(limit);
  try {
    for await (const item of items) await tasks.start(() => task(item));
  } finally {
    await tasks.finish();
  }
}

/** A semaphore has as many waiters as it allows. The call has taken nothing. */
export class QueueFullError extends Error {
  override readonly name = 'QueueFullError';
}

/** Limits of the calls that wait for a semaphore. Default: none. */
export interface QueueLimits {
  readonly waitersMax?: number;
  readonly waitingUnitsMax?: number;
}

/** Waits for a turn in a queue. A rejection gives the place up. */
export type Wait = (turn: Promise<void>) => Promise<void>;

interface Waiter {
  readonly units: number;
  readonly grant: () => void;
}

/**
 * Counts units of a scarce resource, first come, first served. A call that wants more than the
 * capacity gets its units when no other call holds any. One unit of capacity makes a mutex.
 */
export class Semaphore {
  #capacity: number;
  readonly #waitersMax: number;
  readonly #waitingUnitsMax: number;
  readonly #waiters = new Set<Waiter>();
  #waitingUnits = 0;
  #used = 0;

  constructor(capacity: number, options: QueueLimits = {}) {
    assert(capacity > 0, 'a semaphore has units');
    this.#capacity = capacity;
    this.#waitersMax = options.waitersMax ?? Number.POSITIVE_INFINITY;
    this.#waitingUnitsMax = options.waitingUnitsMax ?? Number.POSITIVE_INFINITY;
  }

  get used(): number {
    return this.#used;
  }

  get waiting(): number {
    return this.#waiters.size;
  }

  /** Units above a smaller capacity stay taken until their holders release them. */
  resize(capacity: number): void {
    this.#capacity = capacity;
    this.#grant();
  }

  /** Takes the units if they are free and no call waits. */
  tryAcquire(units = 1): boolean {
    if (this.#waiters.size > 0 || !this.#fits(units)) return false;
    this.#used += units;
    return true;
  }

  /**
   * Takes the units; `release` gives them back. `wait` can end the wait early by a rejection, for
   * example with `raceAbort`: then nothing is taken. Throws QueueFullError.
   */
  async acquire(units = 1, wait: Wait = (turn) => turn): Promise<void> {
    if (this.tryAcquire(units)) return;
    if (this.#waiters.size >= this.#waitersMax || this.#waitingUnits >= this.#waitingUnitsMax) {
      throw new QueueFullError('too many requests are waiting');
    }
    const turn = deferred();
    const waiter: Waiter = { units, grant: turn.resolve };
    this.#waiters.add(waiter);
    this.#waitingUnits += units;
    try {
      await wait(turn.promise);
    } catch (error) {
      // The turn may have come just before the wait ended.
      if (this.#dequeue(waiter)) this.#grant();
      else this.release(units);
      throw error;
    }
  }

  release(units = 1): void {
    this.#used -= units;
    assert(this.#used >= 0, 'no more is released than was acquired');
    this.#grant();
  }

  /** Runs `task` while it holds `units`. Throws as `acquire` does. */
  async run<T>(task: () => Promise<T>, units = 1, wait?: Wait): Promise<T> {
    if (!this.tryAcquire(units)) await this.acquire(units, wait);
    try {
      return await task();
    } finally {
      this.release(units);
    }
  }

  #fits(units: number): boolean {
    return this.#used === 0 || this.#used + units <= this.#capacity;
  }

  #dequeue(waiter: Waiter): boolean {
    const wasWaiting = this.#waiters.delete(waiter);
    if (wasWaiting) this.#waitingUnits -= waiter.units;
    return wasWaiting;
  }

  #grant(): void {
    for (const waiter of this.#waiters) {
      if (!this.#fits(waiter.units)) return;
      this.#dequeue(waiter);
      this.#used += waiter.units;
      waiter.grant();
    }
  }
}

export async function* filtered<T>(
  items: AsyncIterable<T> | Iterable<T>,
  keeps: (item: T) => boolean,
): AsyncGenerator<T, void> {
  for await (const item of items) if (keeps(item)) yield item;
}
