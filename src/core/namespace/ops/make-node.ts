import { assert } from '../../../base/assert.ts';
import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { SYMLINK_TARGET_BYTES_MAX } from '../../../base/limits.ts';
import {
  checkName,
  isDirectory,
  isRegular,
  isSymlink,
  S_IFBLK,
  S_IFCHR,
  S_IFDIR,
  S_IFIFO,
  S_IFLNK,
  S_IFMT,
  S_IFREG,
  S_IFSOCK,
  S_ISGID,
} from '../../../base/posix.ts';
import type { Attr, MakeNode, OpResult, Unnamed } from '../../../gen/ringfs/v1/namespace.ts';
import { type CommitContext, fail } from '../context.ts';
import { takeIno } from '../counters.ts';
import { useReservedIno } from '../delegations.ts';
import { CLUSTER_KEY, dentryKey, inodeKey } from '../keys.ts';
import { LINK_COUNT_MAX } from '../limits.ts';
import { importInode } from '../mirror/import-inode.ts';
import { mirrorOf } from '../mirror/row.ts';
import { lastIn } from '../names.ts';
import { type NameOperation, NONE } from '../operation.ts';
import { inheritAcl } from '../posix-acl.ts';
import { isFilling } from '../restoration.ts';
import { CLUSTER } from '../rows.ts';
import { readAcl, writeAcl } from '../xattrs.ts';

const TYPES: ReadonlySet<number> = new Set([S_IFREG, S_IFDIR, S_IFLNK, S_IFIFO, S_IFCHR, S_IFBLK, S_IFSOCK]);

/**
 * open(2) with O_CREAT | O_EXCL, mknod(2), mkdir(2) and symlink(2). Throws EEXIST if the name
 * exists.
 */
function apply(ctx: CommitContext, op: MakeNode): OpResult {
  const parentIno = ctx.resolve(op.parent);
  const parent = ctx.directory(parentIno);
  if (op.unnamed !== undefined) return makeUnnamed(ctx, op, parent, op.unnamed);
  checkName(op.name);
  checkType(op);
  if (ctx.dentry(parentIno, op.name) !== undefined) fail('EEXIST');
  if (parent.nlink === 0) fail('ENOENT', 'the directory was removed');
  const directory = isDirectory(op);
  if (directory && parent.nlink >= LINK_COUNT_MAX) fail('EMLINK');

  const isImport = op.imported !== undefined && mayImport(ctx);
  const attr = isImport ? imported(ctx, op, parent) : made(ctx, op, parent);
  ctx.putDentry(parentIno, op.name, attr);
  ctx.updateDirectory(parentIno, 1, directory ? 1 : 0);
  return { ino: attr.ino, offset: 0 };
}

const mayImport = ({ rows, session }: CommitContext): boolean =>
  mirrorOf(rows).writer === session || isFilling(rows.read(CLUSTER_KEY, CLUSTER));

function made(ctx: CommitContext, op: MakeNode, parent: Attr): Attr {
  const attr = newInode(ctx, op, parent, inoFor(ctx, op));
  ctx.insert(attr);
  if (parent.hasDefaultAcl) inheritAcls(ctx, attr, parent);
  return attr;
}

/** The inode inherits nothing, because the source has done that. */
function imported(ctx: CommitContext, op: MakeNode, parent: Attr): Attr {
  const plain = { ...parent, mode: S_IFDIR, hasDefaultAcl: false };
  return importInode(ctx, newInode(ctx, op, plain, op.ino ?? 0), op.imported!);
}

/** open(2) with O_TMPFILE. The new inode is an orphan from the start. */
function makeUnnamed(ctx: CommitContext, op: MakeNode, parent: Attr, { linkable }: Unnamed): OpResult {
  checkType(op);
  if (!isRegular(op)) fail('EINVAL', 'only a regular file can be without a name');
  if (parent.nlink === 0) fail('ENOENT', 'the directory was removed');
  const attr: Attr = { ...newInode(ctx, op, parent, inoFor(ctx, op)), nlink: 0, names: lastIn(parent.ino) };
  ctx.insert(attr);
  if (parent.hasDefaultAcl) inheritAcls(ctx, attr, parent);
  ctx.putOrphan(attr, linkable);
  return { ino: attr.ino, offset: 0 };
}

/** The reserved number that the session chose, or the next free one. */
function inoFor(ctx: CommitContext, { ino }: MakeNode): number {
  if (ino === undefined) return takeIno(ctx.rows, ctx.index);
  if (!useReservedIno(ctx.rows, ctx.index, ctx.session, ino)) fail('EINVAL', 'not a reserved inode number');
  return ino;
}

function checkType(op: MakeNode): void {
  const type = op.mode & S_IFMT;
  if (!TYPES.has(type) || op.mode > 0o177777) fail('EINVAL', 'no such file type');
  if (type === S_IFLNK) {
    if (op.symlinkTarget.length === 0) fail('ENOENT', 'empty target');
    if (op.symlinkTarget.length > SYMLINK_TARGET_BYTES_MAX) fail('ENAMETOOLONG', 'target');
    if (op.symlinkTarget.includes(0)) fail('EINVAL', 'zero byte in target');
  } else if (op.symlinkTarget.length !== 0) {
    fail('EINVAL', 'only a symlink has a target');
  }
}

/**
 * Applies the default access list of the parent to a new inode. A directory inherits it as access
 * list and as default list, a symbolic link not at all. All other inodes inherit only the access
 * list.
 */
function inheritAcls(ctx: CommitContext, attr: Attr, parent: Attr): void {
  if (isSymlink(attr)) return;
  const acl = readAcl(ctx, parent, 'default');
  assert(acl !== undefined, 'hasDefaultAcl is set only with a default access list');
  const { mode, access } = inheritAcl(acl, attr.mode);
  const changes: Partial<Attr> = { mode };
  if (access !== undefined) Object.assign(changes, writeAcl(ctx, attr, 'access', access));
  if (isDirectory(attr)) Object.assign(changes, writeAcl(ctx, attr, 'default', acl));
  ctx.update(attr, changes, false);
}

function newInode(ctx: CommitContext, op: MakeNode, parent: Attr, ino: number): Attr {
  const type = op.mode & S_IFMT;
  const directory = type === S_IFDIR;
  const device = type === S_IFCHR || type === S_IFBLK;
  // New inodes in a set-group-ID directory inherit its group. New directories also inherit the bit
  // (inode(7)).
  const inherits = (parent.mode & S_ISGID) !== 0;
  // A default access list replaces the umask (umask(2)).
  let mode = parent.hasDefaultAcl ? op.mode : op.mode & ~(op.umask & 0o777);
  if (inherits && directory) mode |= S_ISGID;
  if (type === S_IFLNK) mode = S_IFLNK | 0o777;
  const { sec, nsec } = ctx.time;
  return {
    ino,
    mode,
    nlink: directory ? 2 : 1,
    uid: op.uid,
    gid: inherits ? parent.gid : op.gid,
    rdev: device ? op.rdev : 0,
    size: op.symlinkTarget.length,
    allocatedBytes: 0,
    atimeSec: sec,
    atimeNsec: nsec,
    mtimeSec: sec,
    mtimeNsec: nsec,
    ctimeSec: sec,
    ctimeNsec: nsec,
    btimeSec: sec,
    btimeNsec: nsec,
    version: 1,
    dataVersion: 1,
    parent: op.unnamed === undefined ? parent.ino : 0,
    symlinkTarget: op.symlinkTarget.length === 0 ? EMPTY_BYTES : op.symlinkTarget.slice(),
    hasXattrs: false,
    hasAccessAcl: false,
    hasDefaultAcl: false,
    names: undefined,
    reserved: undefined,
  };
}

export const makeNode: NameOperation<MakeNode> = {
  subject: 'names',
  apply,
  rows: ({ parent, name, unnamed }) =>
    unnamed === undefined ? [inodeKey(parent), dentryKey(parent, name)] : [inodeKey(parent)],
  changes: ({ parent, unnamed }) => (unnamed === undefined ? [parent] : []),
  entries: (op) => (op.unnamed === undefined ? [op] : NONE),
  changesTargets: false,
  makes: (op) => op,
};
