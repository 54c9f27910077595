import * as fs from 'node:fs';
import { statfs } from 'node:fs/promises';
import { promisify } from 'node:util';
import { KIB } from '../../base/limits.ts';

type Answer<T> = T | Promise<T>;

/** The system calls that write a file, or open one. They throw the errors of Node.js. */
export interface DiskCalls {
  /** Undefined after any error. */
  lstat(path: Buffer): Answer<fs.Stats | undefined>;
  open(path: Buffer | string, flags: string | number, mode?: number): Answer<number>;
  fstat(fd: number): Answer<fs.BigIntStats>;
  fchmod(fd: number, mode: number): Answer<void>;
  /** Writes all of `data`. */
  write(fd: number, data: Uint8Array, offset: number): Answer<void>;
  ftruncate(fd: number, size: number): Answer<void>;
  futimes(fd: number, atime: fs.TimeLike, mtime: fs.TimeLike): Answer<void>;
  close(fd: number): Answer<void>;
  rename(from: Buffer, to: Buffer): Answer<void>;
}

const fstat = promisify(fs.fstat);
const write = promisify(fs.write);

const POOLED: DiskCalls = {
  lstat: (path) => fs.promises.lstat(path).catch(() => undefined),
  open: promisify(fs.open),
  fstat: (fd) => fstat(fd, { bigint: true }),
  fchmod: promisify(fs.fchmod),
  async write(fd, data, offset) {
    for (let at = 0; at < data.length; ) {
      at += (await write(fd, data, at, data.length - at, offset + at)).bytesWritten;
    }
  },
  ftruncate: promisify(fs.ftruncate),
  futimes: promisify(fs.futimes),
  close: promisify(fs.close),
  rename: fs.promises.rename,
};

/** The copy of a larger piece takes longer than its way through the thread pool. */
const DIRECT_WRITE_BYTES_MAX = 128 * KIB;

export function writeAllSync(fd: number, data: Uint8Array, offset: number): void {
  for (let at = 0; at < data.length; ) at += fs.writeSync(fd, data, at, data.length - at, offset + at);
}

const DIRECT: DiskCalls = {
  lstat(path) {
    try {
      return fs.lstatSync(path, { throwIfNoEntry: false });
    } catch {
      return undefined;
    }
  },
  open: fs.openSync,
  fstat: (fd) => fs.fstatSync(fd, { bigint: true }),
  fchmod: fs.fchmodSync,
  write: (fd, data, offset) =>
    (data.length > DIRECT_WRITE_BYTES_MAX ? POOLED.write : writeAllSync)(fd, data, offset),
  ftruncate: POOLED.ftruncate,
  futimes: fs.futimesSync,
  close: fs.closeSync,
  rename: fs.renameSync,
};

/** The types of statfs(2) for ext4, XFS, Btrfs, ZFS, F2FS, tmpfs and overlayfs. */
const LOCAL_TYPES = [0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1, 0xf2f52010, 0x01021994, 0x794c7630];

/**
 * The cheapest calls for the file system of `directory`. A local one answers from memory, and a
 * call through the thread pool costs several times as much as the call itself. So these calls run
 * on the event loop. Other file systems may wait for a network, and get calls side by side.
 */
export async function diskCallsFor(directory: string | Buffer): Promise<DiskCalls> {
  const { type = 0 } = (await statfs(directory).catch(() => undefined)) ?? {};
  return process.platform === 'linux' && LOCAL_TYPES.includes(type) ? DIRECT : POOLED;
}
