import { constants } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { isEnabled } from './switches.ts';

/** Numbers from syscalls(2): the forms of mkdir and symlink, and openat. */
const CALLS: Partial<Record<NodeJS.Architecture, { making: readonly number[]; openat: number }>> = {
  x64: { making: [83, 88, 258, 266], openat: 257 },
  arm64: { making: [34, 36], openat: 56 },
};
/** A thread runs for a moment after it has sent its request. */
const READS_MAX = 64;

/**
 * Whether a thread waits in a system call that makes a new name (proc_pid_syscall(5)). False if
 * this process may not trace the thread.
 */
export async function isMakingName(thread: number): Promise<boolean> {
  const calls = CALLS[process.arch];
  if (calls === undefined || !isEnabled('caller-syscall')) return false;
  for (let reads = 0; reads < READS_MAX; reads++) {
    const line = await readFile(`/proc/${thread}/syscall`, 'latin1').catch(() => '-1');
    if (line.startsWith('running')) continue;
    const [call = -1, , , flags = 0] = line.split(' ').map(Number);
    return call === calls.openat ? (flags & constants.O_EXCL) !== 0 : calls.making.includes(call);
  }
  return false;
}
