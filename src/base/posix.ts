import { FsError } from './errno.ts';
import { NAME_BYTES_MAX } from './limits.ts';

/**
 * Constants of the POSIX interface, with the values that Linux gives them on x86-64 (they are also
 * those of the FUSE protocol and of what is stored).
 */

// File types and mode bits: inode(7).
export const S_IFMT = 0o170000;
export const S_IFSOCK = 0o140000;
export const S_IFLNK = 0o120000;
export const S_IFREG = 0o100000;
export const S_IFBLK = 0o060000;
export const S_IFDIR = 0o040000;
export const S_IFCHR = 0o020000;
export const S_IFIFO = 0o010000;
export const S_ISUID = 0o4000;
export const S_ISGID = 0o2000;
export const S_ISVTX = 0o1000;
export const S_IXGRP = 0o0010;

// Flags of open(2).
export const O_RDONLY = 0o0;
export const O_WRONLY = 0o1;
export const O_RDWR = 0o2;
export const O_ACCMODE = 0o3;
export const O_CREAT = 0o100;
export const O_EXCL = 0o200;
export const O_TRUNC = 0o1000;
export const O_APPEND = 0o2000;
export const O_DIRECT = 0o40000;
export const O_NOATIME = 0o1000000;
/** Node.js has no constant for it. Such a descriptor sends no request to its file system. */
export const O_PATH = 0o10000000;

// Flags of renameat2(2).
export const RENAME_NOREPLACE = 1;
export const RENAME_EXCHANGE = 2;
export const RENAME_WHITEOUT = 4;

// Lock types of fcntl(2).
export const F_RDLCK = 0;
export const F_WRLCK = 1;
export const F_UNLCK = 2;

// `whence` of lseek(2) for sparse files.
export const SEEK_DATA = 3;
export const SEEK_HOLE = 4;

interface HasMode {
  readonly mode: number;
}

export const fileType = ({ mode }: HasMode): number => mode & S_IFMT;
export const isDirectory = (attr: HasMode): boolean => fileType(attr) === S_IFDIR;
export const isRegular = (attr: HasMode): boolean => fileType(attr) === S_IFREG;
export const isSymlink = (attr: HasMode): boolean => fileType(attr) === S_IFLNK;

/**
 * The mode of a file after a write, truncation or chown by a process without CAP_FSETID (write(2),
 * chown(2)). S_ISGID without S_IXGRP once meant mandatory locking, and stays. Directories keep all
 * bits.
 */
export function withoutSuidSgid(mode: number): number {
  if (isDirectory({ mode })) return mode;
  const cleared = mode & ~S_ISUID;
  return (mode & S_IXGRP) !== 0 ? cleared & ~S_ISGID : cleared;
}

const SLASH = 0x2f;
const DOT = 0x2e;

/**
 * Refuses what cannot be the name of a new directory entry (path_resolution(7)). Throws
 * ENAMETOOLONG, and EINVAL for an empty name, `.`, `..`, a slash or a zero byte.
 */
export function checkName(name: Uint8Array): void {
  if (name.length > NAME_BYTES_MAX) throw new FsError('ENAMETOOLONG');
  if (name.length === 0) throw new FsError('EINVAL', 'empty name');
  if (name[0] === DOT && (name.length === 1 || (name.length === 2 && name[1] === DOT))) {
    throw new FsError('EINVAL', 'name is . or ..');
  }
  for (let at = 0; at < name.length; at++) {
    const byte = name[at];
    if (byte === 0 || byte === SLASH) throw new FsError('EINVAL', 'slash or zero byte in name');
  }
}

/**
 * The new mode of a file, after a copy of it has gone from `shown` to `wanted`. A copy without
 * the access list shows less than `actual`. An unchanged class keeps its bits, so the mask stays.
 */
export function modeAfterChmod(actual: number, shown: number, wanted: number): number {
  const bitsOf = (bits: number): number => ((shown & bits) === (wanted & bits) ? actual : wanted) & bits;
  return bitsOf(0o700) | bitsOf(0o070) | bitsOf(0o007);
}
