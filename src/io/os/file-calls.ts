import { errnoName, FsError } from '../../base/errno.ts';
import type { Instant } from '../../base/instant.ts';
import { XATTR_VALUE_BYTES_MAX } from '../../base/limits.ts';
import { O_PATH, RENAME_NOREPLACE, SEEK_DATA, SEEK_HOLE } from '../../base/posix.ts';
import { ownErrno, ownFunction } from './own-functions.ts';

/**
 * System calls on files that Node.js lacks. They block, and throw FsError: ENOSYS without the
 * package koffi.
 */

/** Values of Linux, the same on every architecture for which koffi has a binary. */
const O_CLOEXEC = 0o200_0000;
const AT_FDCWD = -100;
const AT_SYMLINK_FOLLOW = 0x400;

const ZERO = Buffer.alloc(1);
const cString = (bytes: Uint8Array): Buffer => Buffer.concat([bytes, ZERO]);

function call(name: string, result: string, ...parameters: string[]): (...values: unknown[]) => number {
  let bound: ReturnType<typeof ownFunction>;
  return (...values) => {
    bound ??= ownFunction(name, result, () => parameters);
    if (bound === undefined) throw new FsError('ENOSYS', `${name}(2) needs the optional package koffi`);
    const returned = Number(bound(...values));
    if (returned < 0) throw new FsError(errnoName(ownErrno()));
    return returned;
  };
}

/** Runs a synchronous function of `node:fs`, and turns its failure into an FsError. */
export function withErrno<T>(work: () => T): T {
  try {
    return work();
  } catch (cause) {
    const { errno, syscall } = cause as NodeJS.ErrnoException;
    throw errno === undefined || syscall === undefined
      ? cause
      : new FsError(errnoName(-errno), undefined, { cause });
  }
}

const openByHandleAt = call('open_by_handle_at', 'int', 'int', 'void *', 'int');

/** Opens a file with O_PATH. `mountFd` is an open file of its file system. */
export function openByHandle(mountFd: number, handle: { type: number; bytes: Uint8Array }): number {
  const head = new Uint8Array(Uint32Array.of(handle.bytes.length, handle.type).buffer);
  return openByHandleAt(mountFd, Buffer.concat([head, handle.bytes]), O_PATH | O_CLOEXEC);
}

/** Leads to the open file, whatever has happened to its name. With `name`: to that entry of it. */
export function pathOfFd(fd: number, name?: Uint8Array): Buffer {
  return name === undefined
    ? Buffer.from(`/proc/self/fd/${fd}`)
    : Buffer.concat([Buffer.from(`/proc/self/fd/${fd}/`), name]);
}

const P = 'void *';
const calls = {
  getxattr: call('getxattr', 'long', P, P, P, 'size_t'),
  lgetxattr: call('lgetxattr', 'long', P, P, P, 'size_t'),
  listxattr: call('listxattr', 'long', P, P, 'size_t'),
  setxattr: call('setxattr', 'int', P, P, P, 'size_t', 'int'),
  removexattr: call('removexattr', 'int', P, P),
  ioctl: call('ioctl', 'int', 'int', 'ulong', P),
  renameat2: call('renameat2', 'int', 'int', P, 'int', P, 'uint'),
  linkat: call('linkat', 'int', 'int', P, 'int', P, 'int'),
  mknodat: call('mknodat', 'int', 'int', P, 'uint', 'uint64_t'),
  utimensat: call('utimensat', 'int', 'int', P, P, 'int'),
  lseek: call('lseek', 'int64_t', 'int', 'int64_t', 'int'),
  copyFileRange: call('copy_file_range', 'long', 'int', P, 'int', P, 'size_t', 'uint'),
};

const scratch = Buffer.allocUnsafe(XATTR_VALUE_BYTES_MAX);

export function getXattr(
  path: Uint8Array,
  name: Uint8Array,
  { follows = true, bytesMax = scratch.length } = {},
): Buffer {
  const length = (follows ? calls.getxattr : calls.lgetxattr)(
    cString(path),
    cString(name),
    scratch,
    bytesMax,
  );
  return Buffer.from(scratch.subarray(0, length));
}

let probeXattr: ReturnType<typeof ownFunction> | null = null;

/** False also after any failure. It throws nothing, because a scan asks it for each file. */
export function hasXattr(path: Uint8Array | string, name: string): boolean {
  if (probeXattr === null) {
    const parameters = (): string[] => ['str', 'str', P, 'size_t'];
    probeXattr = process.platform === 'linux' ? ownFunction('getxattr', 'long', parameters) : undefined;
  }
  const file = typeof path === 'string' ? path : cString(path);
  return probeXattr !== undefined && Number(probeXattr(file, name, null, 0)) >= 0;
}

export function listXattrs(path: Uint8Array): Buffer[] {
  const list = scratch.toString('latin1', 0, calls.listxattr(cString(path), scratch, scratch.length));
  return list.split('\0').flatMap((name) => (name === '' ? [] : Buffer.from(name, 'latin1')));
}

export function setXattr(path: Uint8Array, name: Uint8Array, value: Uint8Array): void {
  calls.setxattr(cString(path), cString(name), cString(value), value.length, 0);
}

export function removeXattr(path: Uint8Array, name: Uint8Array): void {
  calls.removexattr(cString(path), cString(name));
}

export function ioctl(fd: number, command: number, buffer: Buffer): void {
  calls.ioctl(fd, command, buffer);
}

/** Throws EEXIST instead of replacing an entry. */
export function renameToFree(from: number, name: Uint8Array, to: number, newName: Uint8Array): void {
  calls.renameat2(from, cString(name), to, cString(newName), RENAME_NOREPLACE);
}

export function linkOpenFile(fd: number, directory: number, name: Uint8Array): void {
  calls.linkat(AT_FDCWD, cString(pathOfFd(fd)), directory, cString(name), AT_SYMLINK_FOLLOW);
}

export function makeNode(directory: number, name: Uint8Array, mode: number, rdev: number): void {
  calls.mknodat(directory, cString(name), mode, rdev);
}

/** utimes() of Node.js would round the nanoseconds. */
export function setTimes(path: Uint8Array, atime: Instant, mtime: Instant): void {
  const times = BigInt64Array.from([atime.sec, atime.nsec, mtime.sec, mtime.nsec], BigInt);
  calls.utimensat(AT_FDCWD, cString(path), times, 0);
}

/** Throws ENXIO if no data follows. */
export const seek = (fd: number, offset: number, whence: 'data' | 'hole'): number =>
  calls.lseek(fd, offset, whence === 'data' ? SEEK_DATA : SEEK_HOLE);

/** Copies to the same offset. Returns the number of bytes, which may be less than `length`. */
export function copyRange(from: number, to: number, offset: number, length: number): number {
  const position = (): BigInt64Array => BigInt64Array.of(BigInt(offset));
  return calls.copyFileRange(from, position(), to, position(), length, 0);
}
