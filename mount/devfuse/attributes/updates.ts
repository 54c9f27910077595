import { type Deferred, deferred } from '../../../src/base/async.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import { hasRunSince, type ThreadProgress } from '../../thread-progress.ts';

/** Threads whose last reply is remembered. /proc tells about the others. */
const THREADS_MAX = 4096;
/** Interval at which /proc is read for a thread that has a reply to apply. */
export const POLL_MS = 1;
/** A thread of another PID namespace cannot be observed. It is taken to run within this time. */
export const UNKNOWN_THREAD_MS = 10;

/** A reply or a notice, from its making until the kernel has applied or discarded it. */
export interface Update {
  /** What is known without a look at /proc. */
  readonly isDone: boolean;
  /** Like `isDone`, but it may read /proc. */
  probe(): boolean;
  /** Never rejects. */
  done(): Promise<unknown>;
}

/** The update that ends with `work`, which must not reject. */
export function updateBy(work: Promise<unknown>): Update {
  const ended = work.then(() => {
    update.isDone = true;
  });
  const update = { isDone: false, probe: (): boolean => update.isDone, done: () => ended };
  return update;
}

export const allDone = (updates: readonly Update[]): Promise<unknown> =>
  Promise.all(updates.map((update) => update.done()));

export interface Observer {
  readonly timers: Timers;
  readonly progress: ThreadProgress;
}

/** The reply to one request. The thread that has asked applies it, when it runs again. */
export class ReplyUpdate implements Update {
  /** 0 for a thread of another PID namespace. */
  readonly thread: number;
  isDone = false;
  readonly #observer: Observer;
  isSent = false;
  /** The thread has sent its next request. */
  isFollowed = false;
  sentMs = 0;
  /** The inode that this LOOKUP has found, and the same of the thread's preceding request. */
  found: number | undefined;
  foundBefore: number | undefined;
  /** Progress of the thread at the first probe after the reply. */
  #progress: number | undefined;
  #done: Deferred<void> | undefined;

  constructor(observer: Observer, thread: number) {
    this.#observer = observer;
    this.thread = thread;
  }

  sent(): void {
    this.isSent = true;
    this.sentMs = this.#observer.timers.nowMs();
    if (this.#done !== undefined) this.#poll();
  }

  /** The thread is known to run. */
  resumed(): void {
    this.isDone = this.isSent;
    if (this.isDone) this.#done?.resolve();
  }

  probe(): boolean {
    if (!this.isDone && this.isSent && this.#hasRun()) this.resumed();
    return this.isDone;
  }

  done(): Promise<void> {
    if (this.probe()) return Promise.resolve();
    if (this.#done === undefined && this.isSent) this.#poll();
    this.#done ??= deferred();
    return this.#done.promise;
  }

  #poll(): void {
    this.#observer.timers.after(POLL_MS, () => {
      if (!this.probe()) this.#poll();
    });
  }

  #hasRun(): boolean {
    if (this.thread === 0) return this.#observer.timers.nowMs() >= this.sentMs + UNKNOWN_THREAD_MS;
    const progress = this.#observer.progress(this.thread);
    this.#progress ??= progress;
    return hasRunSince(this.#progress, progress);
  }
}

/** Makes the update of each request. A thread that asks again has applied its last reply. */
export class ReplyUpdates {
  readonly #observer: Observer;
  readonly #last = new Map<number, ReplyUpdate>();

  constructor(observer: Observer) {
    this.#observer = observer;
  }

  /** `isAwaited` is false for requests that the kernel may queue, while their thread goes on. */
  begin(thread: number, isAwaited: boolean): ReplyUpdate {
    const update = new ReplyUpdate(this.#observer, thread);
    if (!isAwaited || thread === 0) return update;
    const last = this.#last.get(thread);
    last?.resumed();
    if (last !== undefined) last.isFollowed = last.isSent;
    update.foundBefore = last?.found;
    if (this.#last.size === THREADS_MAX) this.#last.clear();
    this.#last.set(thread, update);
    return update;
  }
}
