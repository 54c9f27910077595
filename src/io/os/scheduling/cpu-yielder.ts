import { availableParallelism, constants, getPriority, setPriority } from 'node:os';
import { isMainThread, Worker } from 'node:worker_threads';
import { cpuOfThread } from '../process-state.ts';
import { linuxScheduler, SCHED_IDLE, SCHED_OTHER, type Scheduler, THIS_THREAD } from './scheduler.ts';
import { WATCHED } from './watchdog-state.ts';

/** A thread can leave SCHED_IDLE only if it has the right to take its nice value (sched(7)). */
function mayTakeAnyPriority(): boolean {
  const before = getPriority();
  try {
    setPriority(constants.priority.PRIORITY_HIGHEST);
    setPriority(before);
    return true;
  } catch {
    return false;
  }
}

/**
 * Lets the main thread wake another thread on its own CPU. Linux wakes a thread on an idle CPU, and
 * takes a CPU for idle if it runs only threads with SCHED_IDLE.
 *
 * A busy machine starves such a thread. So it has that policy only while a watchdog thread runs.
 */
export class CpuYielder {
  readonly #state = new Int32Array(new SharedArrayBuffer(4));
  #watchdog: Worker | undefined;
  /** Set while the watchdog runs. */
  #scheduler: Scheduler | undefined;

  /** Resolves with false if this process cannot yield its CPU. Never rejects. */
  start(): Promise<boolean> {
    if (!isMainThread || availableParallelism() < 2 || !mayTakeAnyPriority()) return Promise.resolve(false);
    return new Promise<boolean>((resolve, reject) => {
      const options = { env: {}, execArgv: [], workerData: this.#state };
      const watchdog = new Worker(new URL('./watchdog-worker.js', import.meta.url), options);
      this.#watchdog = watchdog;
      watchdog.on('message', () => {
        if (this.#watchdog === watchdog) this.#scheduler = linuxScheduler();
        resolve(this.#scheduler !== undefined);
      });
      watchdog.on('error', reject);
      watchdog.on('exit', () => {
        this.#scheduler = undefined;
        resolve(false);
      });
      watchdog.unref();
    }).catch(() => false);
  }

  stop(): void {
    this.#scheduler = undefined;
    void this.#watchdog?.terminate();
    this.#watchdog = undefined;
  }

  /** Moves to the CPU on which `thread` ran last. False if that is impossible. Never rejects. */
  async join(thread: number): Promise<boolean> {
    const cpu = await cpuOfThread(thread);
    return cpu !== undefined && this.#scheduler?.moveTo(cpu) === true;
  }

  /** Calls `wake`, and lets the thread that it wakes run first. `wake` must start no thread. */
  yieldTo<T>(wake: () => T): T {
    const scheduler = this.#scheduler;
    // A policy that the operator has chosen with chrt(1) stays.
    if (scheduler?.policyOf(THIS_THREAD) !== SCHED_OTHER) return wake();
    if (Atomics.exchange(this.#state, 0, WATCHED.lowered) === WATCHED.asleep) Atomics.notify(this.#state, 0);
    scheduler.setPolicy(THIS_THREAD, SCHED_IDLE);
    try {
      return wake();
    } finally {
      scheduler.setPolicy(THIS_THREAD, SCHED_OTHER);
      Atomics.store(this.#state, 0, WATCHED.raised);
      // A thread that sleeps until the next request would be woken on another CPU.
      scheduler.yield();
    }
  }
}
