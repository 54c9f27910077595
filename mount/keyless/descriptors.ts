import { closeSync, constants, openSync } from 'node:fs';
import { type ErrnoName, unless } from '../../src/base/errno.ts';
import { O_PATH } from '../../src/base/posix.ts';
import { pathOfFd, withErrno } from '../../src/io/os/file-calls.ts';

/**
 * Another user may put a symbolic link into a shared directory at any time. So each call takes one
 * name in an open directory, and follows no link.
 */

/** Such a descriptor needs no right to its file. */
export const openEntry = (directory: number, name: Uint8Array, flags = O_PATH, mode?: number): number =>
  withErrno(() => openSync(pathOfFd(directory, name), flags | constants.O_NOFOLLOW, mode));

/** Opens the end of a path below `top`, and closes `top`. */
export const descend = (top: number, names: readonly Uint8Array[], flags = O_PATH): number =>
  names.reduce((above, name) => closing(above, () => openEntry(above, name, flags)), top);

/** Opens the file of a descriptor again. The kernel checks the rights for `flags`. */
export const reopen = (fd: number, flags: number): number => withErrno(() => openSync(pathOfFd(fd), flags));

/** Closes `fd` after `work`. */
export function closing<T>(fd: number, work: (fd: number) => T): T {
  try {
    return work(fd);
  } finally {
    withErrno(() => closeSync(fd));
  }
}

export async function closingLater<T>(fd: number, work: (fd: number) => Promise<T>): Promise<T> {
  try {
    return await work(fd);
  } finally {
    withErrno(() => closeSync(fd));
  }
}

/** Undefined if `work` fails with one of these errors. */
export function tolerating<T>(codes: readonly ErrnoName[], work: () => T): T | undefined {
  try {
    return withErrno(work);
  } catch (error) {
    return unless(...codes)(error);
  }
}
