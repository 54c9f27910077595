import { type Ino, ROOT_INO } from '../base/ids.ts';
import type { CacheInvalidation, ConditionalFileSystem, FileSystem } from '../ports/file-system.ts';
import { adapted } from './adapted.ts';

/** Positions of the arguments that can be the number of the root directory. */
const DIRECTORIES: { readonly [Name in keyof ConditionalFileSystem]: readonly number[] } = {
  lookup: [1],
  tryLookup: [0],
  lookupInode: [1],
  forget: [0],
  getattr: [1],
  setattr: [1],
  readlink: [],
  mknod: [1],
  mkdir: [1],
  symlink: [1],
  link: [2],
  linkOver: [2],
  unlink: [1],
  rmdir: [1],
  rename: [1, 3],
  open: [1],
  create: [1],
  tmpfile: [1],
  read: [],
  write: [],
  seek: [],
  fallocate: [],
  copyFileRange: [],
  flush: [],
  fsync: [],
  getlk: [],
  setlk: [],
  release: [],
  opendir: [1],
  readdir: [1],
  releasedir: [0],
  fsyncdir: [1],
  syncfs: [],
  statfs: [],
  getxattr: [1],
  lacksXattr: [0],
  listxattr: [1],
  setxattr: [1],
  removexattr: [1],
  mayKeepNames: [0],
  onNamesEnd: [],
  onInvalidate: [],
  close: [],
};

/**
 * The same file system for a mount whose root directory is `root`. The kernel calls every root
 * directory 1.
 */
export function rooted<F extends FileSystem>(files: F, root: Ino): F {
  return adapted(files, (name, method) => {
    if (name === 'onInvalidate') {
      return (listener, told) =>
        method((changes: readonly CacheInvalidation[]) => {
          const kernel = changes.map((change) =>
            change.ino === root ? { ...change, ino: ROOT_INO } : change,
          );
          (listener as (changes: readonly CacheInvalidation[]) => void)(kernel);
        }, told);
    }
    const positions: readonly number[] = DIRECTORIES[name as keyof ConditionalFileSystem] ?? [];
    if (positions.length === 0) return method;
    return (...args) => {
      for (const at of positions) if (args[at] === ROOT_INO) args[at] = root;
      return method(...args);
    };
  });
}
