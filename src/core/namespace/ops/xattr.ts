import { XATTR_NAME_BYTES_MAX, XATTR_VALUE_BYTES_MAX } from '../../../base/limits.ts';
import { isDirectory, isSymlink, S_ISGID } from '../../../base/posix.ts';
import type { Attr, OpResult, RemoveXattr, SetXattr } from '../../../gen/ringfs/v1/namespace.ts';
import { type CommitContext, fail } from '../context.ts';
import { inodeKey, xattrNamesKey } from '../keys.ts';
import { LEVEL } from '../level.ts';
import { type InodeOperation, NONE } from '../operation.ts';
import { boundRecord } from '../paths/content-record.ts';
import { type AclKind, aclKindOf, hasAcl, isMinimal, modeOf, parseAcl } from '../posix-acl.ts';
import { dropXattr, findXattr, putXattr, writeAcl } from '../xattrs.ts';

const XATTR_CREATE = 1;
const XATTR_REPLACE = 2;
const ALL_PERMISSIONS = 0o777;

/**
 * setxattr(2). Throws EEXIST, ENODATA, E2BIG for the value, ERANGE for the name, and ENOSPC if the
 * list of all names would become too long.
 */
function set(ctx: CommitContext, op: SetXattr): OpResult {
  const attr = ctx.inode(ctx.resolve(op.ino));
  if ((op.flags & ~(XATTR_CREATE | XATTR_REPLACE)) !== 0) fail('EINVAL', 'flags');
  checkXattrName(op.name);
  if (op.value.length > XATTR_VALUE_BYTES_MAX) fail('E2BIG');
  const kind = aclKindOf(op.name);
  if (kind !== undefined) return setAcl(ctx, attr, kind, op);

  const { exists } = findXattr(ctx, attr.ino, op.name);
  if (exists && (op.flags & XATTR_CREATE) !== 0) fail('EEXIST');
  if (!exists && (op.flags & XATTR_REPLACE) !== 0) fail('ENODATA');
  const binds = op.bindsRecord === true && ctx.level >= LEVEL.boundRecords;
  const value = binds ? boundRecord(op.value, attr) : op.value;
  ctx.update(attr, { ...putXattr(ctx, attr.ino, op.name, value), ...ctx.ctime() }, false);
  return { ino: attr.ino, offset: 0 };
}

/**
 * Sets an access list. As in Linux (posix_acl.c), the access list of an inode always agrees with
 * its mode. Setting the list sets the permission bits. A list that the mode expresses completely is
 * not stored. The flags of setxattr(2) are ignored. Throws EACCES for a default list of an inode
 * that is not a directory, and EOPNOTSUPP for a symbolic link.
 */
function setAcl(ctx: CommitContext, attr: Attr, kind: AclKind, op: SetXattr): OpResult {
  if (isSymlink(attr)) fail('EOPNOTSUPP', 'a symbolic link has no access list');
  const acl = parseAcl(op.value);
  if (kind === 'default' && acl !== undefined && !isDirectory(attr)) {
    fail('EACCES', 'only a directory has a default access list');
  }
  const changes: Partial<Attr> = { ...ctx.ctime() };
  if (kind === 'access' && acl !== undefined) {
    const kept = attr.mode & ~ALL_PERMISSIONS & ~(op.clearSgid ? S_ISGID : 0);
    changes.mode = kept | modeOf(acl);
  }
  const stored = kind === 'access' && acl !== undefined && isMinimal(acl) ? undefined : acl;
  Object.assign(changes, writeAcl(ctx, attr, kind, stored));
  ctx.update(attr, changes, false);
  return { ino: attr.ino, offset: 0 };
}

/**
 * removexattr(2). Removing the access list does not change the mode. As in Linux, removing an
 * access list that does not exist is not an error.
 */
function remove(ctx: CommitContext, op: RemoveXattr): OpResult {
  const attr = ctx.inode(ctx.resolve(op.ino));
  checkXattrName(op.name);
  const kind = aclKindOf(op.name);
  if (kind !== undefined) {
    if (hasAcl(attr, kind)) {
      ctx.update(attr, { ...writeAcl(ctx, attr, kind, undefined), ...ctx.ctime() }, false);
    }
    return { ino: attr.ino, offset: 0 };
  }
  if (!findXattr(ctx, attr.ino, op.name).exists) fail('ENODATA');
  ctx.update(attr, { ...dropXattr(ctx, attr.ino, op.name), ...ctx.ctime() }, false);
  return { ino: attr.ino, offset: 0 };
}

function checkXattrName(name: Uint8Array): void {
  if (name.length === 0 || name.length > XATTR_NAME_BYTES_MAX) {
    fail('ERANGE', 'invalid length of the name of an attribute');
  }
  if (name.includes(0)) fail('EINVAL', 'zero byte in the name of an attribute');
}

const onXattrs: Omit<InodeOperation<{ readonly ino: number }>, 'apply'> = {
  subject: 'inode',
  rows: ({ ino }) => [inodeKey(ino), xattrNamesKey(ino)],
  changes: ({ ino }) => [ino],
  extents: () => NONE,
  content: () => undefined,
  readsXattrsIf: () => 'hasXattrs',
};

export const setXattr: InodeOperation<SetXattr> = { apply: set, ...onXattrs };
export const removeXattr: InodeOperation<RemoveXattr> = { apply: remove, ...onXattrs };
