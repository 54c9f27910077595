import { readFileSync } from 'node:fs';

/**
 * Progress of a thread that may wait for a processor. The value changes when the thread runs.
 * Undefined: the thread sleeps or has ended, so it has run since it was last woken.
 */
export type ThreadProgress = (thread: number) => string | undefined;

/**
 * Reads /proc, which has an entry for every thread (proc_pid_schedstat(5)). `stat` would wait for
 * execve(2), which may wait for this mount while it closes files.
 */
export const threadProgress: ThreadProgress = (thread) => {
  try {
    if (!readFileSync(`/proc/${thread}/status`, 'latin1').includes('\nState:\tR')) return undefined;
    return readFileSync(`/proc/${thread}/schedstat`, 'latin1');
  } catch {
    return undefined;
  }
};
