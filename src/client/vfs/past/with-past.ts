import { equalBytes } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type {
  FileSystem,
  KernelControl,
  OpContext,
  WholeFileSystem as Whole,
} from '../../../ports/file-system.ts';
import { type PastFiles, readOnly } from './past-files.ts';
import { isPast } from './past-numbers.ts';
import { RealLists } from './real-lists.ts';

const refuse = (): Promise<never> => Promise.reject(readOnly());
const done = (): Promise<undefined> => Promise.resolve(undefined);

/**
 * The file system of a mount: the present, and a hidden directory `listName` in each directory that
 * a snapshot has. An entry of that name goes before it. Requests go by their inode numbers.
 */
export function withPast(present: FileSystem, past: PastFiles, listName: Uint8Array): Whole {
  const lists = new RealLists(present, past, listName);
  return {
    ...names(present, past, lists, listName),
    ...references(present, past),
    ...reads(present, past),
    ...listings(present, past, lists),
    ...changes(present, lists),
    ...locks(present),
    syncfs: (ctx) => present.syncfs(ctx),
    statfs: (ctx, ino) => present.statfs(ctx, ino !== undefined && isPast(ino) ? undefined : ino),
    onInvalidate: (listener, told) => present.onInvalidate(listener, told),
    isWatched: (attr) => isPast(attr.ino as Ino) || present.isWatched(attr),
    close: () => present.close(),
  };
}

type Names = 'lookup' | 'tryLookup' | 'lookupInode' | 'mayKeepNames' | 'isExclusive' | 'isLeased';

function names(
  present: FileSystem,
  past: PastFiles,
  lists: RealLists,
  listName: Uint8Array,
): Pick<Whole, Names> {
  const isList = (name: Uint8Array): boolean => equalBytes(name, listName);
  const lookupList = (ctx: OpContext, parent: Ino): Promise<Attr> =>
    present.lookup(ctx, parent, listName).then(
      (real) => past.admitReal(ctx, parent, real),
      (error: unknown) => {
        if (!(error instanceof FsError) || error.code !== 'ENOENT') throw error;
        return past.enter(ctx, parent);
      },
    );
  const lookupPast = async (ctx: OpContext, parent: Ino, name: Uint8Array): Promise<Attr> => {
    const real = lists.find(ctx, parent);
    return await (real === undefined ? past.lookup(ctx, parent, name) : present.lookup(ctx, real, name));
  };
  return {
    lookup(ctx, parent, name) {
      if (isPast(parent)) return lookupPast(ctx, parent, name);
      return isList(name) ? lookupList(ctx, parent) : present.lookup(ctx, parent, name);
    },
    tryLookup: (parent, name, caller) =>
      isPast(parent) || isList(name) ? undefined : present.tryLookup(parent, name, caller),
    // The numbers of the past last only while the kernel has them.
    lookupInode: (ctx, ino) =>
      isPast(ino) ? Promise.reject(new FsError('ESTALE')) : present.lookupInode(ctx, ino),
    isExclusive: (ino) => !isPast(ino) && present.isExclusive(ino),
    mayKeepNames: (directory) => !isPast(directory) && present.mayKeepNames(directory),
    // Each lookup in the past checks the rights of its caller.
    isLeased: (entry, attr) => !isPast(entry.parent) && !isList(entry.name) && present.isLeased(entry, attr),
  };
}

function references(present: FileSystem, past: PastFiles): Pick<Whole, 'forget' | 'useKernel'> {
  let kernel: KernelControl | undefined;
  return {
    forget(ino, count) {
      (isPast(ino) ? past : present).forget(ino, count);
      // The past is never evicted, so it does not matter whether references are left.
      if (isPast(ino)) kernel?.forgotten(ino);
    },
    useKernel(control) {
      kernel = control;
      present.useKernel?.(control);
    },
  };
}

type Reads = 'getattr' | 'tryGetattr' | 'readlink' | 'open' | 'read' | 'seek' | 'release';
type XattrReads = 'getxattr' | 'lacksXattr' | 'listxattr';

function reads(present: FileSystem, past: PastFiles): Pick<Whole, Reads | XattrReads | 'firstPages'> {
  return {
    getattr: (ctx, ino, handle) => (isPast(ino) ? past.getattr(ctx, ino) : present.getattr(ctx, ino, handle)),
    tryGetattr: (ino, caller) => (isPast(ino) ? undefined : present.tryGetattr?.(ino, caller)),
    readlink: (ctx, ino) => (isPast(ino) ? past : present).readlink(ctx, ino),
    open: (ctx, ino, flags) => (isPast(ino) ? past : present).open(ctx, ino, flags),
    firstPages: (handle) => (isPast(handle) ? undefined : present.firstPages?.(handle)),
    read: (ctx, ino, handle, offset, length, pins) =>
      isPast(ino)
        ? past.opened(ctx, handle).then((o) => o.files.read(ctx, o.ino, o.handle, offset, length, pins))
        : present.read(ctx, ino, handle, offset, length, pins),
    seek: (ctx, ino, handle, offset, whence) =>
      isPast(ino)
        ? past.opened(ctx, handle).then((o) => o.files.seek(ctx, o.ino, o.handle, offset, whence))
        : present.seek(ctx, ino, handle, offset, whence),
    release: (ino, handle) => (isPast(ino) ? past.release(handle) : present.release(ino, handle)),
    getxattr: (ctx, ino, name) =>
      isPast(ino) ? past.xattr(ctx, ino, name) : present.getxattr(ctx, ino, name),
    lacksXattr: (ino, name, caller) => !isPast(ino) && present.lacksXattr(ino, name, caller),
    listxattr: (ctx, ino) => (isPast(ino) ? past : present).listxattr(ctx, ino),
  };
}

function listings(
  present: FileSystem,
  past: PastFiles,
  lists: RealLists,
): Pick<Whole, 'opendir' | 'readdir' | 'releasedir' | 'fsyncdir'> {
  const openPast = async (ctx: OpContext, ino: Ino): Promise<number> => {
    const real = lists.find(ctx, ino);
    return await (real === undefined ? past.opendir(ctx, ino) : present.opendir(ctx, real));
  };
  const realOf = (ino: Ino): Ino => (isPast(ino) ? past.listAt(ino)?.real?.ino : undefined) ?? ino;
  return {
    opendir: (ctx, ino, flags) => (isPast(ino) ? openPast(ctx, ino) : present.opendir(ctx, ino, flags)),
    readdir: (ctx, ino, handle, ...page) =>
      isPast(handle)
        ? past.readdir(ctx, ino, handle, page)
        : present.readdir(ctx, realOf(ino), handle, ...page),
    releasedir: (ino, handle) =>
      isPast(handle) ? past.release(handle) : present.releasedir(realOf(ino), handle),
    // The handle of a `.snapshots` may be older than its real directory.
    fsyncdir(ctx, ino, handle) {
      if (!isPast(ino)) return present.fsyncdir(ctx, ino, handle);
      return isPast(realOf(ino)) ? done() : present.syncfs(ctx);
    },
  };
}

type Changes =
  | 'setattr'
  | 'mknod'
  | 'mkdir'
  | 'symlink'
  | 'link'
  | 'unlink'
  | 'rmdir'
  | 'rename'
  | 'create'
  | 'tmpfile';
type Writes = 'write' | 'tryWrite' | 'fallocate' | 'copyFileRange' | 'setxattr' | 'removexattr';

function changes(present: FileSystem, lists: RealLists): Pick<Whole, Changes | Writes> {
  return {
    setattr: (ctx, ino, request, handle) =>
      isPast(ino)
        ? lists.making(ctx, ino, async (real) => ({ ...(await present.setattr(ctx, real, request)), ino }))
        : present.setattr(ctx, ino, request, handle),
    mknod: (ctx, parent, name, mode, rdev) =>
      lists.making(ctx, parent, (real) => present.mknod(ctx, real, name, mode, rdev)),
    mkdir: (ctx, parent, name, mode) =>
      lists.making(ctx, parent, (real) => present.mkdir(ctx, real, name, mode)),
    symlink: (ctx, parent, name, target) =>
      lists.making(ctx, parent, (real) => present.symlink(ctx, real, name, target)),
    link: (ctx, ino, parent, name) =>
      isPast(ino) ? refuse() : lists.making(ctx, parent, (real) => present.link(ctx, ino, real, name)),
    unlink: (ctx, parent, name) => lists.existing(ctx, parent, (real) => present.unlink(ctx, real, name)),
    rmdir: (ctx, parent, name) => lists.existing(ctx, parent, (real) => present.rmdir(ctx, real, name)),
    rename: (ctx, parent, name, newParent, newName, flags) =>
      lists.existing(ctx, parent, (from) =>
        lists.making(ctx, newParent, (to) => present.rename(ctx, from, name, to, newName, flags)),
      ),
    create: (ctx, parent, name, mode, flags) =>
      lists.making(ctx, parent, (real) => present.create(ctx, real, name, mode, flags)),
    tmpfile: (ctx, parent, mode, flags) =>
      isPast(parent) ? refuse() : present.tmpfile(ctx, parent, mode, flags),
    write: (ctx, ino, handle, offset, data, options) =>
      isPast(ino) ? refuse() : present.write(ctx, ino, handle, offset, data, options),
    tryWrite: (handle, offset, data, options) => present.tryWrite?.(handle, offset, data, options) === true,
    fallocate: (ctx, ino, handle, mode, offset, length) =>
      isPast(ino) ? refuse() : present.fallocate(ctx, ino, handle, mode, offset, length),
    // The kernel copies the bytes then.
    copyFileRange: (ctx, from, to, length) =>
      isPast(from.ino) || isPast(to.ino)
        ? Promise.reject(new FsError('EOPNOTSUPP'))
        : present.copyFileRange(ctx, from, to, length),
    setxattr: (ctx, ino, name, value, options) =>
      lists.making(ctx, ino, (real) => present.setxattr(ctx, real, name, value, options)),
    removexattr: (ctx, ino, name, ifVersion) =>
      lists.existing(ctx, ino, (real) => present.removexattr(ctx, real, name, ifVersion)),
  };
}

/** Every lock of the past is granted, because its holder cannot change anything. */
function locks(present: FileSystem): Pick<Whole, 'flush' | 'fsync' | 'getlk' | 'setlk'> {
  return {
    flush: (ctx, ino, handle, owner) => (isPast(ino) ? done() : present.flush(ctx, ino, handle, owner)),
    fsync: (ctx, ino, handle, dataOnly) => (isPast(ino) ? done() : present.fsync(ctx, ino, handle, dataOnly)),
    getlk: (ctx, ino, handle, request) => (isPast(ino) ? done() : present.getlk(ctx, ino, handle, request)),
    setlk: (ctx, ino, handle, request, wait) =>
      isPast(ino) ? done() : present.setlk(ctx, ino, handle, request, wait),
  };
}
