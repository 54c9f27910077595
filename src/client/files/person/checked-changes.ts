import { toBinary } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { S_IFDIR, S_IFREG, S_ISGID } from '../../../base/posix.ts';
import { R_OK, W_OK, X_OK } from '../../../core/access/permission.ts';
import type { Identity } from '../../../core/access/person.ts';
import { Rights } from '../../../core/access/rights.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { FileChange, FileWrite, Marks, Xattr } from '../../../ports/whole-files.ts';

interface Checks {
  readonly user: Identity;
  readonly rights: Rights;
}

/** The change of a transaction that a person gets. Throws EACCES or EPERM. */
export async function allowedChange(checks: Checks, change: FileChange): Promise<FileChange> {
  const { rights } = checks;
  const { entry } = change;
  if (change.type === 'write') {
    if (change.content.file !== undefined) await rights.access(change.content.file.ino, R_OK);
    if (change.unnamed !== undefined) await checkUnnamed(checks, change.unnamed);
    return await (change.old ? allowedOver(rights, change, change.old) : allowedNew(checks, change));
  }
  if (change.type === 'remove') await rights.remove(entry);
  else if (change.type === 'rename') await rights.rename(entry, { ...entry, name: change.newName }, 0);
  else if (change.type === 'mark') await checkMarks(rights, change.old.ino as Ino, change.marks);
  else {
    const directory = await rights.access(entry.parent, W_OK | X_OK);
    await checkNewXattrs(rightsOverNew(checks.user, directory, S_IFDIR), change.xattrs);
  }
  return change;
}

async function checkUnnamed({ user, rights }: Checks, ino: Ino): Promise<void> {
  const { nlink, uid } = await rights.access(ino, 0);
  if (nlink > 0 || uid !== user.uid) throw new FsError('EPERM', 'it is no unnamed file of the caller');
}

async function allowedNew({ user, rights }: Checks, change: FileWrite): Promise<FileWrite> {
  const { entry, unnamed, newMarks, xattrs, attributes } = change;
  const mode = await rights.make(entry.parent, newMarks.mode);
  const directory = await rights.access(entry.parent, 0);
  const gid = unnamed === undefined ? groupIn(directory, user) : (await rights.access(unnamed, 0)).gid;
  const own = rightsOverNew(user, { ...directory, gid }, S_IFREG);
  await checkNewXattrs(own, xattrs);
  // An access list could make the file executable with a group that she does not have.
  const setsList = xattrs?.some(({ name }) => !isUserXattr(name)) === true;
  const kept = setsList ? (await own.setattr(NEW, { mode }, false)).mode : mode;
  const allowed = attributes && { attributes: await own.setattr(NEW, attributes, false) };
  return { ...change, newMarks: { ...newMarks, mode: kept }, ...allowed };
}

/** It stands for `> file`. The inherited traits are the file's own, so they need no right. */
async function allowedOver(rights: Rights, change: FileWrite, old: Attr): Promise<FileWrite> {
  const ino = old.ino as Ino;
  await rights.access(change.entry.parent, X_OK);
  await rights.access(ino, W_OK);
  if (change.oldMarks !== undefined) await checkMarks(rights, ino, change.oldMarks);
  for (const { name } of change.xattrs ?? []) await rights.setxattr(ino, name);
  if (change.attributes === undefined) return change;
  // The times belong to the new content.
  const { atime: _atime, mtime: _mtime, ...others } = change.attributes;
  return { ...change, attributes: { ...change.attributes, ...(await rights.setattr(ino, others, false)) } };
}

/** Stands for the inode that a change makes. */
const NEW = 0 as Ino;

const groupIn = (directory: Attr, user: Identity): number =>
  (directory.mode & S_ISGID) === 0 ? user.gid : directory.gid;

/** The checks of an inode that she is making. It has the group of `like`. */
function rightsOverNew(user: Identity, like: Attr, type: number): Rights {
  const attr = { ...like, mode: type | 0o700, uid: user.uid, hasAccessAcl: false };
  const nothing = (): Promise<undefined> => Promise.resolve(undefined);
  return new Rights({ getattr: () => Promise.resolve(attr), lookup: nothing, accessList: nothing }, user);
}

const isUserXattr = (name: Uint8Array): boolean => toBinary(name).startsWith('user.');

async function checkNewXattrs(own: Rights, xattrs: readonly Xattr[] = []): Promise<void> {
  for (const { name } of xattrs) await own.setxattr(NEW, name);
}

/** A writer may change the sticky bit of a file, which gives no right. The rest is the owner's. */
async function checkMarks(rights: Rights, ino: Ino, marks: Marks): Promise<void> {
  const attr = await rights.access(ino, 0);
  const keepsRights = marks.atime === undefined && ((attr.mode ^ marks.mode) & 0o6777) === 0;
  if (!keepsRights || !(await rights.permits(attr, W_OK))) await rights.setattr(ino, marks, false);
}
