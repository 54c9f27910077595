import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { isRunning, startTicksOf } from '../os/process-state.ts';

/** Another process has the lock. */
export class LockHeld extends Error {
  override readonly name = 'LockHeld';
  readonly pid: number;
  constructor(pid: number) {
    super(`process ${pid} has the lock`);
    this.pid = pid;
  }
}

/**
 * Takes a lock that ends with this process. Returns the function that releases it. Throws LockHeld.
 */
export function lockFile(file: string): () => void {
  const own = `${process.pid} ${startTicksOf(process.pid)}\n`;
  const holder = holderOf(file);
  if (holder !== undefined) throw new LockHeld(holder);
  rmSync(file, { force: true });
  try {
    writeFileSync(file, own, { flag: 'wx' });
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code !== 'EEXIST') throw thrown;
    throw new LockHeld(holderOf(file) ?? 0);
  }
  return () => {
    if (holdsLock(file)) rmSync(file, { force: true });
  };
}

export const holdsLock = (file: string): boolean => holderOf(file) === process.pid;

/** The living process that holds the lock. */
function holderOf(file: string): number | undefined {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw thrown;
  }
  const [pid = 0, start = 0] = text.split(' ').map(Number);
  return pid > 0 && isRunning(pid, start) ? pid : undefined;
}
