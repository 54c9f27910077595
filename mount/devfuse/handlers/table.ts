import { OPCODE } from '../protocol/constants.ts';
import { access, getattr, setattr, statfs, statx } from './attributes.ts';
import { create, tmpfile } from './create.ts';
import { fsyncdir, opendir, readdir, readdirplus, releasedir } from './directories.ts';
import { link, lookup, mkdir, mknod, symlink } from './entry.ts';
import { flush, fsync, open, read, release, write } from './files.ts';
import type { Handler } from './handler.ts';
import { getlk, setlk, setlkw } from './locks.ts';
import { readlink, rename, rename2, rmdir, unlink } from './namespace.ts';
import { ioctl } from './questions.ts';
import { copyFileRange, copyFileRange64, fallocate, lseek } from './ranges.ts';
import { destroy, syncfs } from './sync.ts';
import { getxattr, listxattr, removexattr, setxattr } from './xattrs.ts';

/**
 * The handler of each request. The reply to others is ENOSYS. The kernel then does the work itself
 * (POLL), or the program gets EOPNOTSUPP, and the kernel mostly
 * does not ask again. The dispatcher handles INIT, FORGET, BATCH_FORGET and INTERRUPT itself: they
 * concern the connection, or have no reply.
 */
export const HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [OPCODE.LOOKUP, lookup],
  [OPCODE.GETATTR, getattr],
  [OPCODE.SETATTR, setattr],
  [OPCODE.ACCESS, access],
  [OPCODE.READLINK, readlink],
  [OPCODE.SYMLINK, symlink],
  [OPCODE.MKNOD, mknod],
  [OPCODE.MKDIR, mkdir],
  [OPCODE.UNLINK, unlink],
  [OPCODE.RMDIR, rmdir],
  [OPCODE.RENAME, rename],
  [OPCODE.RENAME2, rename2],
  [OPCODE.LINK, link],
  [OPCODE.OPEN, open],
  [OPCODE.CREATE, create],
  [OPCODE.READ, read],
  [OPCODE.WRITE, write],
  [OPCODE.STATFS, statfs],
  [OPCODE.RELEASE, release],
  [OPCODE.FSYNC, fsync],
  [OPCODE.FLUSH, flush],
  [OPCODE.OPENDIR, opendir],
  [OPCODE.READDIR, readdir],
  [OPCODE.READDIRPLUS, readdirplus],
  [OPCODE.RELEASEDIR, releasedir],
  [OPCODE.FSYNCDIR, fsyncdir],
  [OPCODE.GETXATTR, getxattr],
  [OPCODE.SETXATTR, setxattr],
  [OPCODE.LISTXATTR, listxattr],
  [OPCODE.REMOVEXATTR, removexattr],
  [OPCODE.IOCTL, ioctl],
  [OPCODE.LSEEK, lseek],
  [OPCODE.FALLOCATE, fallocate],
  [OPCODE.COPY_FILE_RANGE, copyFileRange],
  [OPCODE.COPY_FILE_RANGE_64, copyFileRange64],
  [OPCODE.TMPFILE, tmpfile],
  [OPCODE.GETLK, getlk],
  [OPCODE.SETLK, setlk],
  [OPCODE.SETLKW, setlkw],
  [OPCODE.STATX, statx],
  [OPCODE.SYNCFS, syncfs],
  [OPCODE.DESTROY, destroy],
]);
