import { fileType, isDirectory, S_IFBLK, S_IFCHR, S_IFDIR, S_ISGID, S_ISUID } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';

/** The mode with which an old device or setuid program does not work. */
export function withoutPrivileges(attr: Attr): number {
  const isDevice = fileType(attr) === S_IFCHR || fileType(attr) === S_IFBLK;
  return attr.mode & ~(isDevice ? 0o777 : isDirectory(attr) ? 0 : S_ISUID | S_ISGID);
}

/**
 * The attributes of a `.snapshots`. A user who may search the directory may list its snapshots. One
 * link tells find(1) that it has no count.
 */
export function listAttr(ino: number, directory: Attr): Attr {
  const plain = { hasXattrs: false, hasAccessAcl: false, hasDefaultAcl: false };
  return { ...directory, ...plain, ino, mode: S_IFDIR | 0o555 | writeBitsOf(directory), nlink: 1, size: 0 };
}

/** The directory has never had an entry. Without a `.snapshots`, mkdir(2) can make a real one. */
export const isUnused = (attr: Attr): boolean =>
  attr.ino !== attr.parent &&
  attr.size === 0 &&
  attr.ctimeSec === attr.btimeSec &&
  attr.ctimeNsec === attr.btimeNsec;

/**
 * For the users who may make a real `.snapshots`. With an access list, the mode tells only of the
 * owner.
 */
const writeBitsOf = ({ mode, hasAccessAcl }: Attr): number => mode & (hasAccessAcl ? 0o200 : 0o222);
