import { availableParallelism, constants, getPriority, setPriority } from 'node:os';
import { isMainThread, Worker } from 'node:worker_threads';
import type { CpuSharing } from '../../../ports/cpu-sharing.ts';
import { cpuOfThread } from '../process-state.ts';
import {
  linuxScheduler,
  MASK_BYTES,
  SCHED_IDLE,
  SCHED_OTHER,
  type Scheduler,
  THIS_THREAD,
} from './scheduler.ts';
import { WATCHED, type Watched } from './watchdog-state.ts';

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
 * A busy machine starves such a thread, and a real-time thread starves one that is bound to its
 * CPU. So both happen only while a watchdog thread runs.
 */
export class CpuYielder implements CpuSharing {
  readonly #watched: Watched = {
    state: new Int32Array(new SharedArrayBuffer(4)),
    allowed: new Uint8Array(new SharedArrayBuffer(MASK_BYTES)),
  };
  readonly #mask = Buffer.alloc(MASK_BYTES);
  readonly #loadScheduler: typeof linuxScheduler;
  #watchdog: Worker | undefined;
  /** Set while the watchdog runs. */
  #scheduler: Scheduler | undefined;

  constructor(loadScheduler: typeof linuxScheduler = linuxScheduler) {
    this.#loadScheduler = loadScheduler;
  }

  start(): Promise<boolean> {
    if (!isMainThread || availableParallelism() < 2 || !mayTakeAnyPriority()) return Promise.resolve(false);
    return new Promise<boolean>((resolve, reject) => {
      const options = { env: {}, execArgv: [], workerData: this.#watched };
      const watchdog = new Worker(new URL('./watchdog-worker.js', import.meta.url), options);
      this.#watchdog = watchdog;
      watchdog.on('message', () => {
        if (this.#watchdog === watchdog) this.#scheduler = this.#loadScheduler();
        resolve(this.#scheduler !== undefined);
      });
      watchdog.on('error', reject);
      watchdog.on('exit', () => {
        this.#scheduler = undefined;
        resolve(false);
      });
      watchdog.unref();
    });
  }

  stop(): void {
    this.#scheduler = undefined;
    void this.#watchdog?.terminate();
    this.#watchdog = undefined;
  }

  async join(thread: number): Promise<boolean> {
    const cpu = await cpuOfThread(thread);
    const scheduler = this.#scheduler;
    if (cpu === undefined || scheduler === undefined) return false;
    return scheduler.cpu() === cpu || this.#moveTo(scheduler, cpu);
  }

  /** The thread does not stay bound, because new threads and processes would inherit that. */
  #moveTo(scheduler: Scheduler, cpu: number): boolean {
    const { allowed } = this.#watched;
    const mask = this.#mask;
    if (!scheduler.getMask(THIS_THREAD, allowed)) return false;
    const bit = (allowed[cpu >> 3] ?? 0) & (1 << (cpu & 7));
    if (bit === 0) return false;
    mask.fill(0)[cpu >> 3] = bit;
    this.#announce(WATCHED.bound);
    const hasMoved = scheduler.setMask(THIS_THREAD, mask);
    // A thread that had all CPUs gets all again, also those that its cpuset gains later.
    scheduler.setMask(THIS_THREAD, mask.fill(0xff));
    this.#announce(WATCHED.restored);
    scheduler.getMask(THIS_THREAD, mask.fill(0));
    if (!mask.equals(allowed)) scheduler.setMask(THIS_THREAD, allowed);
    return hasMoved;
  }

  #announce(value: (typeof WATCHED)[keyof typeof WATCHED]): void {
    const { state } = this.#watched;
    if (Atomics.exchange(state, 0, value) === WATCHED.asleep) Atomics.notify(state, 0);
  }

  yieldTo<T>(wake: () => T): T {
    const scheduler = this.#scheduler;
    // A policy that the operator has chosen with chrt(1) stays.
    if (scheduler?.policyOf(THIS_THREAD) !== SCHED_OTHER) return wake();
    this.#announce(WATCHED.lowered);
    scheduler.setPolicy(THIS_THREAD, SCHED_IDLE);
    try {
      return wake();
    } finally {
      scheduler.setPolicy(THIS_THREAD, SCHED_OTHER);
      this.#announce(WATCHED.restored);
      // A thread that sleeps until the next request would be woken on another CPU.
      scheduler.yield();
    }
  }
}
