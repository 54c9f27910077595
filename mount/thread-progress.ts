import { readProc } from '../src/io/os/if-readable.ts';
import { threadStatus } from '../src/io/os/thread-status.ts';

/**
 * Progress of a thread that may wait for a processor. The value changes when the thread runs.
 * Undefined: the thread sleeps or has ended, so it has run since it was last woken.
 */
export type ThreadProgress = (thread: number) => string | undefined;

/** Reads /proc, which has an entry for every thread (proc_pid_schedstat(5)). */
export const threadProgress: ThreadProgress = (thread) =>
  threadStatus(thread)?.state === 'R' ? readProc(`${thread}/schedstat`) || undefined : undefined;
