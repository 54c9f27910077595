import { compareBytes, equalBytes } from '../../base/bytes.ts';
import { XATTR_LIST_BYTES_MAX } from '../../base/limits.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import { type CommitContext, fail } from './context.ts';
import { xattrKey, xattrNamesKey } from './keys.ts';
import {
  ACL_ACCESS_NAME,
  ACL_DEFAULT_NAME,
  type Acl,
  type AclKind,
  formatAcl,
  hasAcl,
  parseAcl,
} from './posix-acl.ts';
import { XATTR, XATTR_NAMES } from './rows.ts';

/**
 * Rows of extended attributes. The functions return the changed fields of the inode row, and the
 * caller writes them.
 */

/**
 * The position of a name in the sorted names of an inode, or the position where it would be
 * inserted.
 */
interface Found {
  readonly names: readonly Uint8Array[];
  readonly at: number;
  readonly exists: boolean;
}

export function findXattr(ctx: CommitContext, ino: number, name: Uint8Array): Found {
  const key = xattrNamesKey(ino);
  if (ctx.isNew(ino)) ctx.rows.knownAbsent(key);
  const names = ctx.rows.read(key, XATTR_NAMES)?.names ?? [];
  const later = names.findIndex((other) => compareBytes(other, name) >= 0);
  const at = later < 0 ? names.length : later;
  return { names, at, exists: at < names.length && equalBytes(names[at]!, name) };
}

/** Throws ENOSPC if the list of all names would become too long. */
export function putXattr(
  ctx: CommitContext,
  ino: number,
  name: Uint8Array,
  value: Uint8Array,
): Pick<Attr, 'hasXattrs'> {
  const { names, at, exists } = findXattr(ctx, ino, name);
  if (!exists) {
    const next = names.slice();
    next.splice(at, 0, name.slice());
    if (listBytes(next) > XATTR_LIST_BYTES_MAX) fail('ENOSPC', 'too many extended attributes');
    ctx.rows.write(xattrNamesKey(ino), XATTR_NAMES, { names: next, version: ctx.index });
  }
  const row = { value: value.slice(), version: ctx.index };
  ctx.rows.write(xattrKey(ino, name), XATTR, row);
  ctx.edits.xattrs.push({ ino, name, value: row.value, leftOut: false });
  return { hasXattrs: true };
}

/** Removes an attribute, which must exist. */
export function dropXattr(ctx: CommitContext, ino: number, name: Uint8Array): Pick<Attr, 'hasXattrs'> {
  const left = findXattr(ctx, ino, name).names.filter((other) => !equalBytes(other, name));
  const key = xattrNamesKey(ino);
  if (left.length > 0) ctx.rows.write(key, XATTR_NAMES, { names: left, version: ctx.index });
  else ctx.rows.del(key);
  ctx.rows.del(xattrKey(ino, name));
  ctx.edits.xattrs.push({ ino, name, value: undefined, leftOut: false });
  return { hasXattrs: left.length > 0 };
}

function listBytes(names: readonly Uint8Array[]): number {
  let sum = 0;
  for (const name of names) sum += name.length + 1;
  return sum;
}

// Access lists ------------------------------------------------------------------------------------

const ACL_NAMES = { access: ACL_ACCESS_NAME, default: ACL_DEFAULT_NAME } as const;

type AclChanges = Pick<Attr, 'hasXattrs'> & Partial<Pick<Attr, 'hasAccessAcl' | 'hasDefaultAcl'>>;

/**
 * Reads an access list of an inode. The flags in `attr` say whether there is one, so no row is read
 * otherwise.
 */
export function readAcl(ctx: CommitContext, attr: Attr, kind: AclKind): Acl | undefined {
  if (!hasAcl(attr, kind)) return undefined;
  const row = ctx.rows.read(xattrKey(attr.ino, ACL_NAMES[kind]), XATTR);
  return row === undefined ? undefined : parseAcl(row.value);
}

/** Stores an access list. Undefined removes it. */
export function writeAcl(ctx: CommitContext, attr: Attr, kind: AclKind, acl: Acl | undefined): AclChanges {
  const name = ACL_NAMES[kind];
  const flag = kind === 'access' ? { hasAccessAcl: acl !== undefined } : { hasDefaultAcl: acl !== undefined };
  if (acl !== undefined) return { ...flag, ...putXattr(ctx, attr.ino, name, formatAcl(acl)) };
  if (!hasAcl(attr, kind)) return { hasXattrs: attr.hasXattrs };
  return { ...flag, ...dropXattr(ctx, attr.ino, name) };
}
