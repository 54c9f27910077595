import { chmodSync, chownSync, fstatSync, ftruncateSync, readSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { FsError } from '../../src/base/errno.ts';
import { MIB } from '../../src/base/limits.ts';
import { isSymlink } from '../../src/base/posix.ts';
import type { NamedValue } from '../../src/client/tree/inode-rows.ts';
import { copyOwnedBy, needsRoot } from '../../src/client/tree/restore/own-copy.ts';
import { isContentRecord } from '../../src/core/namespace/paths/content-record.ts';
import type { Attr, Owner } from '../../src/gen/ringfs/v1/namespace.ts';
import { copyRange, pathOfFd, seek, setTimes, setXattr, withErrno } from '../../src/io/os/file-calls.ts';
import { nextIn } from '../../src/io/os/local-parts.ts';
import { tolerating } from './descriptors.ts';

/** The content and the attributes of one copy. Every function throws FsError. */

/** A signal is noticed between two steps. */
const COPY_STEP_BYTES = 64 * MIB;
const COMPARE_STEP_BYTES = MIB;

/** Keeps holes. */
export async function copyContent(from: number, to: number, attr: Attr, signal?: AbortSignal): Promise<void> {
  const { size, allocatedBytes } = attr;
  const hasHoles = allocatedBytes < size;
  for (let offset = 0; offset < size; ) {
    const start = hasHoles ? nextIn(from, offset, 'data') : offset;
    if (start >= size) return withErrno(() => ftruncateSync(to, size));
    const end = hasHoles ? seek(from, start, 'hole') : size;
    const copied = copyRange(from, to, start, Math.min(end - start, COPY_STEP_BYTES));
    if (copied === 0) throw new FsError('EIO', 'the old file ends too early');
    offset = start + copied;
    await nextTurn();
    signal?.throwIfAborted();
  }
}

/** Skips what is a hole in both files. */
export function haveSameContent(first: number, second: number, size: number): boolean {
  const [a, b] = [0, 1].map(() => Buffer.allocUnsafe(Math.min(size, COMPARE_STEP_BYTES)));
  const read = (fd: number, buffer: Buffer, offset: number): Buffer => {
    const length = withErrno(() => readSync(fd, buffer, 0, buffer.length, offset));
    return buffer.subarray(0, length);
  };
  const nextData = (offset: number): number =>
    Math.min(nextIn(first, offset, 'data'), nextIn(second, offset, 'data'));
  for (let offset = 0; offset < size; offset += COMPARE_STEP_BYTES) {
    if (offset > 0) offset = Math.max(offset, nextData(offset));
    if (!read(first, a!, offset).equals(read(second, b!, offset))) return false;
  }
  return true;
}

/** Gives a new inode as much of the old owner as the kernel allows. Returns its owner. */
export function takeOwner(fd: number, old: Owner): Owner {
  const ownerNow = (): Owner => withErrno(() => fstatSync(fd));
  const made = ownerNow();
  if (made.uid === old.uid && made.gid === old.gid) return made;
  // EINVAL: the user namespace lacks that number.
  const chown = (uid: number): boolean =>
    tolerating(['EPERM', 'EACCES', 'EINVAL'], () => [chownSync(pathOfFd(fd), uid, old.gid)]) !== undefined;
  if ((made.uid === old.uid || !chown(old.uid)) && made.gid !== old.gid) chown(-1);
  return ownerNow();
}

/** Gives a copy with this owner its extended attributes, its mode, and last its times. */
export function finishCopy(fd: number, owner: Owner, old: Attr, oldXattrs: readonly NamedValue[]): void {
  const { attr, xattrs } = copyOwnedBy(owner, old, oldXattrs);
  for (const { name, value } of xattrs.filter((each) => !isContentRecord(each.name))) {
    const tolerated = needsRoot(name) ? (['EPERM', 'EACCES', 'EOPNOTSUPP'] as const) : [];
    tolerating(tolerated, () => setXattr(pathOfFd(fd), name, value));
  }
  if (!isSymlink(attr)) setMode(fd, attr.mode & 0o7777);
  copyTimes(pathOfFd(fd), attr);
}

export const setMode = (fd: number, mode: number): void => withErrno(() => chmodSync(pathOfFd(fd), mode));

export function copyTimes(path: Uint8Array, old: Attr): void {
  setTimes(path, { sec: old.atimeSec, nsec: old.atimeNsec }, { sec: old.mtimeSec, nsec: old.mtimeNsec });
}
