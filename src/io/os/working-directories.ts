import { closeSync, openSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { O_PATH } from '../../base/posix.ts';
import { ifReadable } from './if-readable.ts';

const PROCESSES_PER_TURN = 256;

/**
 * The inode numbers of the working directories that have `name` in their path. It sees the
 * processes that this one may inspect, from Linux 5.14 on (proc_pid_fdinfo(5)). It avoids stat(2),
 * because a mount must not wait for itself.
 */
export async function workingDirectories(name: string): Promise<number[]> {
  const pids = ifReadable(() => readdirSync('/proc'))?.filter((each) => /^\d+$/.test(each)) ?? [];
  const inos: number[] = [];
  for (const [at, pid] of pids.entries()) {
    if (at % PROCESSES_PER_TURN === 0) await nextTurn();
    const ino = ifReadable(() => inodeBehind(`/proc/${pid}/cwd`, name));
    if (ino !== undefined) inos.push(ino);
  }
  return inos;
}

function inodeBehind(link: string, name: string): number | undefined {
  if (!readlinkSync(link).split('/').includes(name)) return undefined;
  const fd = openSync(link, O_PATH);
  try {
    const ino = /^ino:\s*(\d+)$/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'latin1'))?.[1];
    return ino === undefined ? undefined : Number(ino);
  } finally {
    closeSync(fd);
  }
}
