import { toBinary } from '../../../base/bytes.ts';
import { fileType, isDirectory, isSymlink, S_ISGID, S_ISUID } from '../../../base/posix.ts';
import type { Identity } from '../../../core/access/person.ts';
import { aclKindOf } from '../../../core/namespace/posix-acl.ts';
import type { Attr, Owner } from '../../../gen/ringfs/v1/namespace.ts';
import type { NamedValue } from '../inode-rows.ts';

/** What a copy of the past gets if its maker is not root, as with `cp -a`. */

/** The mode of a copy that may have another owner. It lets nobody in whom the old one kept out. */
export function modeOfOwnCopy(old: Attr, { uid, gid }: Owner): number {
  const mode = old.mode & 0o7777;
  if (gid === old.gid) return uid === old.uid || isDirectory(old) ? mode : mode & ~(S_ISUID | S_ISGID);
  const common = old.hasAccessAcl ? 0 : (mode >> 3) & mode & 0o7;
  return (mode & 0o1700) | (common << 3) | common;
}

export const needsRoot = (xattr: Uint8Array): boolean => /^(security|trusted)\./.test(toBinary(xattr));

/** The copy that `user` makes of an inode. `xattrs` are those that she may read. */
export function ownCopyOf(
  user: Identity,
  old: Attr,
  xattrs: readonly NamedValue[],
): { readonly attr: Attr; readonly xattrs: readonly NamedValue[] } {
  const owner = { uid: user.uid, gid: user.isInGroup(old.gid) ? old.gid : user.gid };
  const mode = isSymlink(old) ? old.mode : fileType(old) | modeOfOwnCopy(old, owner);
  const isList = ({ name }: NamedValue): boolean => aclKindOf(name) !== undefined;
  const plain = xattrs.filter((each) => !isList(each) && !needsRoot(each.name));
  // An access list may take the owner's right to write, which the other attributes need.
  const lists = owner.gid === old.gid ? xattrs.filter(isList) : [];
  return { attr: { ...old, ...owner, mode }, xattrs: [...plain, ...lists] };
}
