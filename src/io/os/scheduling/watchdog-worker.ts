/** The thread of `CpuYielder`. It raises a main thread that gets no CPU to do so itself. */

import { parentPort, workerData } from 'node:worker_threads';
import { linuxScheduler, SCHED_IDLE, SCHED_OTHER, type Scheduler, THIS_THREAD } from './scheduler.ts';
import { WATCHDOG_INTERVAL_MS, WATCHED } from './watchdog-state.ts';

function watch(scheduler: Scheduler, state: Int32Array): never {
  const neverNotified = new Int32Array(new SharedArrayBuffer(4));
  for (;;) {
    Atomics.wait(state, 0, WATCHED.asleep);
    Atomics.wait(neverNotified, 0, 0, WATCHDOG_INTERVAL_MS);
    Atomics.compareExchange(state, 0, WATCHED.unused, WATCHED.asleep);
    const seen = Atomics.compareExchange(state, 0, WATCHED.raised, WATCHED.unused);
    if (seen === WATCHED.lowered) scheduler.setPolicy(process.pid, SCHED_OTHER);
  }
}

// A sandbox or the C library may refuse these calls, so this thread tries them on itself first.
const scheduler = linuxScheduler();
if (scheduler?.setPolicy(THIS_THREAD, SCHED_IDLE) && scheduler.setPolicy(THIS_THREAD, SCHED_OTHER)) {
  parentPort?.postMessage('ready');
  watch(scheduler, workerData as Int32Array);
}
