import { readFileSync, readlinkSync } from 'node:fs';
import { ifReadable } from './if-readable.ts';

/** From field 3 on. The name of the command, in parentheses, may contain any character. */
const fieldsOf = (stat: string): string[] => stat.slice(stat.lastIndexOf(')') + 2).split(' ');

export interface ProcessState {
  /** State letter, such as R, S, D or Z (proc_pid_stat(5), field 3). */
  readonly state: string;
  /** Start time in clock ticks since boot (field 22). With the pid, it identifies a process. */
  readonly startTicks: number;
  /** CPU time of all threads, in clock ticks (fields 14 and 15). */
  readonly cpuTicks: number;
}

/** Undefined if there is no such process, or no /proc. */
export function processState(pid: number): ProcessState | undefined {
  try {
    // Only with UTF-8, Node.js reads without a buffer. A keeper calls this all the time.
    const fields = fieldsOf(readFileSync(`/proc/${pid}/stat`, 'utf8'));
    const cpuTicks = Number(fields[11]) + Number(fields[12]);
    return { state: fields[0] ?? '', startTicks: Number(fields[19]), cpuTicks };
  } catch {
    return undefined;
  }
}

/** Tells a process from a later one with the same number. 0 where there is no /proc. */
export const startTicksOf = (pid: number): number => processState(pid)?.startTicks ?? 0;

/** Containers may share records. A pid means nothing outside of its namespace. */
export function ownPidSpace(): string {
  // A system without namespaces has no such link.
  return ifReadable(() => readlinkSync('/proc/self/ns/pid')) ?? '';
}

/** Also true for a process of another user, and for a zombie. */
export function processExists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** Whether the process that had this number and start time still runs. */
export function isRunning(pid: number, startTicks: number): boolean {
  if (!processExists(pid)) return false;
  const now = processState(pid);
  return now === undefined ? startTicks === 0 : now.startTicks === startTicks && !hasDied(now);
}

/** True if the first thread has ended. */
export function hasDied({ state }: ProcessState): boolean {
  return state === 'Z' || state === 'X';
}
