/** The thread of `CpuYielder`. It restores a main thread that gets no CPU to do so itself. */

import { parentPort, workerData } from 'node:worker_threads';
import { linuxScheduler, SCHED_IDLE, SCHED_OTHER, type Scheduler, THIS_THREAD } from './scheduler.ts';
import { WATCHED, type Watched } from './watchdog-state.ts';

/** The main thread is lowered or bound no longer, plus the wait of this thread for a CPU. */
const WATCHDOG_INTERVAL_MS = 4;

function watch(scheduler: Scheduler, { state, allowed }: Watched): never {
  const neverNotified = new Int32Array(new SharedArrayBuffer(4));
  for (;;) {
    Atomics.wait(state, 0, WATCHED.asleep);
    Atomics.wait(neverNotified, 0, 0, WATCHDOG_INTERVAL_MS);
    Atomics.compareExchange(state, 0, WATCHED.unused, WATCHED.asleep);
    const seen = Atomics.compareExchange(state, 0, WATCHED.restored, WATCHED.unused);
    if (seen === WATCHED.lowered) scheduler.setPolicy(process.pid, SCHED_OTHER);
    if (seen === WATCHED.bound) scheduler.setMask(process.pid, allowed);
  }
}

// A sandbox or the C library may refuse these calls, so this thread tries them on itself first.
const scheduler = linuxScheduler();
if (scheduler?.setPolicy(THIS_THREAD, SCHED_IDLE) && scheduler.setPolicy(THIS_THREAD, SCHED_OTHER)) {
  parentPort?.postMessage('ready');
  watch(scheduler, workerData as Watched);
}
