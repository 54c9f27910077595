import { constants } from 'node:os';
import { readProc } from '../src/io/os/if-readable.ts';
import { callerStatus, type SignalMasks } from '../src/io/os/thread-status.ts';

/**
 * What the pending signals of a waiting thread mean.
 *
 * - `fatal`: the process ends as soon as its call returns, and never sees the result.
 * - `asked-to-end`: the program has a handler for Ctrl-C or kill(1), which cannot run yet.
 * - `harmless`: any other signal, a stop, or none at all, as under a debugger.
 * - `exiting`: the process was not killed, but is closing its files, and no signal can reach it.
 * - `unknown`: /proc does not show the thread.
 */
export type CallerSignals = 'fatal' | 'asked-to-end' | 'harmless' | 'exiting' | 'unknown';

const maskOf = (...names: readonly NodeJS.Signals[]): bigint =>
  names.reduce((mask, name) => mask | (1n << BigInt(constants.signals[name] - 1)), 0n);

/** The default action of all other signals ends the process (signal(7)). */
const SURVIVED = maskOf(
  'SIGCHLD',
  'SIGCONT',
  'SIGURG',
  'SIGWINCH',
  'SIGSTOP',
  'SIGTSTP',
  'SIGTTIN',
  'SIGTTOU',
);
/** SIGHUP is not among them, because daemons handle it to read their settings again. */
const REQUESTS_TO_END = maskOf('SIGINT', 'SIGQUIT', 'SIGTERM');

/**
 * The kernel turns most fatal signals into SIGKILL. It does not for one that dumps core, or that
 * comes while another one is pending (complete_signal()). So the dispositions decide.
 */
export function meaningOf({ pending, blocked, ignored, caught }: SignalMasks): CallerSignals {
  const due = pending & ~blocked & ~ignored;
  if ((due & ~caught & ~SURVIVED) !== 0n) return 'fatal';
  return (due & REQUESTS_TO_END) === 0n ? 'harmless' : 'asked-to-end';
}

/** A thread cannot end before its request has a reply. So a missing thread is hidden, not dead. */
export function signalsOf(thread: number): CallerSignals {
  const status = callerStatus(thread);
  const meaning = status === undefined ? 'unknown' : meaningOf(status.signals);
  return meaning !== 'fatal' && status?.isExiting === true ? 'exiting' : meaning;
}

/** The supplementary groups of a thread. A caller that /proc hides has none. */
export const callerGroups = (thread: number): readonly number[] => callerStatus(thread)?.groups ?? [];

/**
 * True if the caller is umount(8). The kernel does not announce the unmount of the type fuse. But
 * given an absolute path, umount(8) first asks for the type with statfs(2), and waits for the
 * answer.
 */
export const isUmountCommand = (pid: number): boolean => pid !== 0 && readProc(`${pid}/comm`) === 'umount\n';
