import { chmodSync, lchownSync, lstatSync } from 'node:fs';
import { toBinary } from '../../base/bytes.ts';
import { asFsError, type ErrnoName } from '../../base/errno.ts';
import { isOfContent, modeInOtherGroup, modeWithoutList } from '../../core/access/copied-mode.ts';
import { ACL_ACCESS_NAME } from '../../core/namespace/posix-acl.ts';
import { getXattr, hasXattr, listXattrs, removeXattr, setXattr, withErrno } from './file-calls.ts';

/**
 * Access lists and owners of files on the disks of this machine. Without the package koffi, no file
 * seems to have a list.
 */

/** False if the disk, this machine or the user cannot do it. */
function attempt(work: () => void): boolean {
  const cannot: ErrnoName[] = ['ENOSYS', 'EOPNOTSUPP', 'EPERM', 'EACCES', 'EINVAL', 'ENODATA', 'E2BIG'];
  try {
    withErrno(work);
    return true;
  } catch (thrown) {
    if (cannot.includes(asFsError(thrown).code)) return false;
    throw thrown;
  }
}

const LIST_NAME = toBinary(ACL_ACCESS_NAME);

/** Follows a symbolic link. */
export function localList(path: Uint8Array | string): Uint8Array | undefined {
  return hasXattr(path, LIST_NAME) ? getXattr(Buffer.from(path), ACL_ACCESS_NAME) : undefined;
}

/** The mode for a copy of a local file that does not get its access list. */
export const localModeWithoutList = (path: Uint8Array | string, mode: number): number =>
  (mode & 0o077) === 0 ? mode : modeWithoutList(mode, localList(path));

/** Gives a file a mode and its access list. If the disk takes no list, the mode gets narrower. */
export function setLocalRights(path: Uint8Array, mode: number, list: Uint8Array | undefined): void {
  const hasList = list !== undefined && attempt(() => setXattr(path, ACL_ACCESS_NAME, list));
  chmodSync(Buffer.from(path), hasList ? mode : modeWithoutList(mode, list));
}

/**
 * Gives a private file the owner, the group, the rights and the `user.` attributes of the file that
 * it is about to replace. If the group cannot be kept, the rights get narrower.
 */
export function passOnRights(old: Uint8Array, successor: Uint8Array): void {
  const { uid, gid, mode } = lstatSync(Buffer.from(old));
  const give = (owner: number): boolean => attempt(() => lchownSync(Buffer.from(successor), owner, gid));
  attempt(() => {
    for (const name of listXattrs(old).filter((each) => isKept(toBinary(each)))) {
      setXattr(successor, name, getXattr(old, name));
    }
  });
  // The default list of its directory may let in more users than the old file did.
  if (hasXattr(successor, LIST_NAME)) removeXattr(successor, ACL_ACCESS_NAME);
  const list = localList(old);
  if (give(uid) || give(-1)) setLocalRights(successor, mode & 0o777, list);
  else setLocalRights(successor, modeInOtherGroup(modeWithoutList(mode, list)), undefined);
}

const isKept = (name: string): boolean => name.startsWith('user.') && !isOfContent(name);
