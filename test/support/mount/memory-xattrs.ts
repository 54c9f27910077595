/** Extended attributes and access lists of a MemoryFileSystem. */
import { equalBytes, toBinary } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import { XATTR_LIST_BYTES_MAX } from '../../../src/base/limits.ts';
import { S_IFDIR, S_IFLNK, S_IFMT, S_ISGID } from '../../../src/base/posix.ts';
import {
  ACL_ACCESS_NAME,
  ACL_DEFAULT_NAME,
  type AclKind,
  aclKindOf,
  chmodAcl,
  formatAcl,
  inheritAcl,
  isMinimal,
  modeOf,
  parseAcl,
} from '../../../src/core/namespace/posix-acl.ts';
import type { SetXattrOptions } from '../../../src/ports/file-system.ts';

/** Names of the extended attributes that hold access lists. */
export const ACL = { access: toBinary(ACL_ACCESS_NAME), default: toBinary(ACL_DEFAULT_NAME) } as const;
const NO_ACL = formatAcl([]);

interface Node {
  mode: number;
  readonly xattrs: Map<string, Uint8Array>;
}

/**
 * Mode and access lists of a new inode. They follow from the directory's default access list, or
 * from the umask.
 */
export function inherited(
  parent: Node,
  mode: number,
  umask: number,
): { mode: number; xattrs: Map<string, Uint8Array> } {
  const xattrs = new Map<string, Uint8Array>();
  if ((mode & S_IFMT) === S_IFLNK) return { mode, xattrs };
  const value = parent.xattrs.get(ACL.default);
  const acl = value === undefined ? undefined : parseAcl(value);
  if (value === undefined || acl === undefined) return { mode: mode & ~umask, xattrs };
  const inherited = inheritAcl(acl, mode);
  if (inherited.access !== undefined) xattrs.set(ACL.access, formatAcl(inherited.access));
  if ((mode & S_IFMT) === S_IFDIR) xattrs.set(ACL.default, value);
  return { mode: inherited.mode, xattrs };
}

export function chmod(node: Node, mode: number): void {
  node.mode = (node.mode & S_IFMT) | (mode & 0o7777);
  const acl = parseAcl(node.xattrs.get(ACL.access) ?? NO_ACL);
  if (acl !== undefined) node.xattrs.set(ACL.access, formatAcl(chmodAcl(acl, node.mode)));
}

/** Returns whether the inode has changed. Throws FsError. */
export function setXattr(
  node: Node,
  name: Uint8Array,
  value: Uint8Array,
  { flags, clearSgid = false }: SetXattrOptions,
): boolean {
  const kind = aclKindOf(name);
  if (kind !== undefined) {
    setAcl(node, kind, value, clearSgid);
    return true;
  }
  const existing = node.xattrs.get(toBinary(name));
  const known = ['user.', 'trusted.', 'security.'].find((prefix) => toBinary(name).startsWith(prefix));
  if (known === undefined) throw new FsError('EOPNOTSUPP');
  if (name.length === known.length) throw new FsError('EINVAL');
  if (flags === 1 && existing !== undefined) throw new FsError('EEXIST');
  if (flags === 2 && existing === undefined) throw new FsError('ENODATA');
  if (existing !== undefined && equalBytes(existing, value)) return false;
  const listBytes = [...node.xattrs.keys()].reduce((sum, key) => sum + key.length + 1, name.length + 1);
  if (existing === undefined && listBytes > XATTR_LIST_BYTES_MAX) throw new FsError('ENOSPC');
  node.xattrs.set(toBinary(name), Uint8Array.from(value));
  return true;
}

function setAcl(node: Node, kind: AclKind, value: Uint8Array, clearSgid: boolean): void {
  const acl = parseAcl(value);
  if (kind === 'default' && acl !== undefined && (node.mode & S_IFMT) !== S_IFDIR) {
    throw new FsError('EACCES');
  }
  if (kind === 'access' && acl !== undefined) {
    node.mode = (node.mode & ~0o777 & ~(clearSgid ? S_ISGID : 0)) | modeOf(acl);
  }
  const kept = acl !== undefined && (kind === 'default' || !isMinimal(acl));
  if (kept) node.xattrs.set(ACL[kind], formatAcl(acl));
  else node.xattrs.delete(ACL[kind]);
}
