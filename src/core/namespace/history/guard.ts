import { equalBytes } from '../../../base/bytes.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { nameOfKey, TABLE } from '../keys.ts';
import { directoriesOf } from '../names.ts';
import { ACL_ACCESS_NAME } from '../posix-acl.ts';

/**
 * Changes that close the past of an inode to all but root and its owner. A snapshot has the old
 * mode, so without this rule `chmod 600` would hide nothing that a snapshot has.
 */

const READ_AND_SEARCH = 0o555;
const READ = 0o444;
const GROUP_READ = 0o040;
const OTHERS_READ = 0o004;

/** Whether the change may lock a user out, or let one into a directory that was closed. */
export function changesRights(before: Attr, after: Attr): boolean {
  if (before.uid !== after.uid || before.gid !== after.gid) return true;
  if (closesByMode(before, after)) return true;
  // A deleted inode is what users look for in a snapshot.
  if (after.nlink === 0 || (before.parent === after.parent && after.parent !== 0)) return false;
  const kept = new Set(directoriesOf(after).map(({ ino }) => ino));
  return directoriesOf(before).some(({ ino }) => !kept.has(ino));
}

function closesByMode(before: Attr, after: Attr): boolean {
  // An opened directory must not reveal what was deleted below it while it was closed.
  const changed = before.mode ^ after.mode;
  return (isDirectory(after) ? changed & READ_AND_SEARCH : changed & before.mode & READ) !== 0;
}

/**
 * `changesRights` for another inode at the same path. An editor makes its user the owner of a
 * shared file. So a new owner or group counts only if the mode keeps the former one out.
 */
export function isClosedBy(before: Attr, successor: Attr): boolean {
  if (closesByMode(before, successor)) return true;
  if ((successor.mode & OTHERS_READ) !== 0) return false;
  return (successor.mode & GROUP_READ) === 0 ? before.uid !== successor.uid : before.gid !== successor.gid;
}

export const isAccessList = (key: Uint8Array): boolean =>
  key[0] === TABLE.xattr && equalBytes(nameOfKey(key), ACL_ACCESS_NAME);
