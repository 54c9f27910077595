import { readProc } from '../src/io/os/if-readable.ts';
import { threadStatus } from '../src/io/os/thread-status.ts';

/**
 * A thread can be preempted again as soon as it runs. With this much processor time, it has applied
 * a reply and queued the next request of its system call.
 */
const RUN_NS_MIN = 200_000;

/**
 * The processor time of a thread that runs or waits for a processor, in nanoseconds. Undefined: the
 * thread sleeps or has ended, so it has run since it was last woken. With `blocked`, a thread in an
 * uninterruptible sleep has a time too. It may wait for the lock of a page.
 */
export type ThreadProgress = (thread: number, also?: 'blocked') => number | undefined;

/** Reads /proc, which has an entry for every thread (proc_pid_schedstat(5)). */
export const threadProgress: ThreadProgress = (thread, also) => {
  const state = threadStatus(thread)?.state;
  const counts = state === 'R' || (state === 'D' && also === 'blocked');
  const schedstat = counts ? readProc(`${thread}/schedstat`) : undefined;
  return schedstat ? Number.parseInt(schedstat, 10) : undefined;
};

/** Whether a woken thread has run since its progress was `before`. */
export const hasRunSince = (before: number | undefined, progress: number | undefined): boolean =>
  progress === undefined || (before !== undefined && progress - before >= RUN_NS_MIN);
