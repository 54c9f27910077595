import { toBinary } from '../../../base/bytes.ts';
import { fileType, isDirectory, isSymlink, S_ISGID, S_ISUID } from '../../../base/posix.ts';
import type { Identity } from '../../../core/access/person.ts';
import { aclKindOf } from '../../../core/namespace/posix-acl.ts';
import type { Attr, Owner } from '../../../gen/ringfs/v1/namespace.ts';
import type { NamedValue } from '../inode-rows.ts';

/** What a copy of the past gets if its maker is not root, as with `cp -a`. */

/** The mode of a copy that may have another owner. It lets nobody in whom the old one kept out. */
function modeOfOwnCopy(old: Attr, { uid, gid }: Owner): number {
  const mode = old.mode & 0o7777;
  if (gid === old.gid) return uid === old.uid || isDirectory(old) ? mode : mode & ~(S_ISUID | S_ISGID);
  const common = old.hasAccessAcl ? 0 : (mode >> 3) & mode & 0o7;
  return (mode & 0o1700) | (common << 3) | common;
}

export const needsRoot = (xattr: Uint8Array): boolean => /^(security|trusted)\./.test(toBinary(xattr));

interface OwnCopy {
  readonly attr: Attr;
  /** In the order in which they must be set. */
  readonly xattrs: readonly NamedValue[];
}

/** The copy of an inode that has got this owner. `xattrs` are those that its maker could read. */
export function copyOwnedBy({ uid, gid }: Owner, old: Attr, xattrs: readonly NamedValue[]): OwnCopy {
  const isList = ({ name }: NamedValue): boolean => aclKindOf(name) !== undefined;
  const lists = gid === old.gid ? xattrs.filter(isList) : [];
  // The group bits of a file with an access list are its mask.
  const lostList = old.hasAccessAcl && lists.length === 0 ? 0o077 : 0;
  const mode = isSymlink(old) ? old.mode : fileType(old) | (modeOfOwnCopy(old, { uid, gid }) & ~lostList);
  // An access list may take the owner's right to write, which the other attributes need.
  return { attr: { ...old, uid, gid, mode }, xattrs: [...xattrs.filter((each) => !isList(each)), ...lists] };
}

/** The copy that a person makes of an inode. */
export function ownCopyOf(user: Identity, old: Attr, xattrs: readonly NamedValue[]): OwnCopy {
  const allowed = xattrs.filter(({ name }) => !needsRoot(name));
  return copyOwnedBy({ uid: user.uid, gid: user.isInGroup(old.gid) ? old.gid : user.gid }, old, allowed);
}
