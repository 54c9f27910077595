import { closeSync, constants, ftruncateSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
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

/** A try fails if the file is removed meanwhile, or ends in a line that a crash has cut off. */
const TRIES_MAX = 4;
const WRITE = constants.O_WRONLY | constants.O_NOFOLLOW;

/**
 * Takes a lock that ends with this process. Returns the function that releases it. Throws LockHeld.
 *
 * Each contender appends a line, and the first line of a living process wins. A contender does not
 * remove the file of a dead holder, because another contender may have won it meanwhile.
 */
export function lockFile(file: string): () => void {
  const own = `${process.pid} ${startTicksOf(process.pid)}\n`;
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const holder = holderIn(read(file));
    if (holder !== undefined) throw new LockHeld(holder);
    append(file, own);
    const text = read(file);
    // An earlier holder may have removed the file and ended after the first read.
    if (holderIn(text) !== process.pid || !read(file).startsWith(text)) continue;
    if (text !== own) keepOnly(file, own);
    return () => {
      if (holdsLock(file)) rmSync(file, { force: true });
    };
  }
  throw new LockHeld(holderIn(read(file)) ?? 0);
}

export const holdsLock = (file: string): boolean => holderIn(read(file)) === process.pid;

/** The living process that holds the lock. */
function holderIn(text: string): number | undefined {
  for (const line of text.split('\n')) {
    const [pid = 0, start = 0] = line.split(' ').map(Number);
    if (pid > 0 && isRunning(pid, start)) return pid;
  }
  return undefined;
}

function read(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return '';
    throw thrown;
  }
}

function append(file: string, line: string): void {
  const write = (): void =>
    withFile(file, WRITE | constants.O_CREAT | constants.O_APPEND, (fd) => writeFileSync(fd, line));
  try {
    write();
  } catch (thrown) {
    const { code } = thrown as NodeJS.ErrnoException;
    if (code !== 'EACCES' && code !== 'ELOOP') throw thrown;
    // A file of another user, or a symbolic link, can only be replaced.
    if (holderIn(read(file)) !== undefined) return;
    rmSync(file, { force: true });
    write();
  }
}

/** Writes before it truncates, so the file names its holder at all times. */
function keepOnly(file: string, line: string): void {
  withFile(file, WRITE, (fd) => {
    writeFileSync(fd, line);
    ftruncateSync(fd, line.length);
  });
}

function withFile(file: string, flags: number, work: (fd: number) => void): void {
  const fd = openSync(file, flags);
  try {
    work(fd);
  } finally {
    closeSync(fd);
  }
}
