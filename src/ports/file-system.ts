import type { Ino } from '../base/ids.ts';
import type { Pins } from '../base/pins.ts';
import type { Attr } from '../gen/ringfs/v1/namespace.ts';
import type { Instant } from './clock.ts';
import type { Call } from './intents.ts';

/** The process that makes the request. A call that omits it does not count as load. */
export interface Caller {
  readonly uid: number;
  readonly gid: number;
  readonly pid: number;
  /**
   * For operations that create something: the bits to clear in the mode, unless the directory has a
   * default access list. Default: 0, for front ends whose kernel has applied the umask.
   */
  readonly umask?: number;
  /** The person who is logged in at a gateway. History names it. */
  readonly login?: string | undefined;
}

/** For which process an operation runs, and until when. */
export interface OpContext {
  readonly caller: Caller;
  /** Aborted when the result is not needed any more. */
  readonly signal?: AbortSignal | undefined;
  /** Present if the mount has an intent log. */
  readonly call?: Call | undefined;
}

/** Identifies an open file or directory until it is released. */
export type FileHandle = number;

export interface SetAttrRequest {
  readonly mode?: number;
  readonly uid?: number;
  readonly gid?: number;
  readonly size?: number;
  readonly atime?: Instant | 'now';
  readonly mtime?: Instant | 'now';
  readonly ctime?: Instant;
  /** The kernel asks to clear the setuid and setgid bits with this change. */
  readonly clearSuidSgid?: boolean;
}

export interface DirectoryEntry {
  readonly name: Uint8Array;
  readonly ino: Ino;
  /** S_IFMT bits. */
  readonly type: number;
  /** Position for reading the entry after this one. Never 0. */
  readonly cookie: number;
  /** Present if attributes were asked for (readdirplus), except for `.` and `..`. */
  readonly attr?: Attr;
}

export interface StatFs {
  readonly blockSizeBytes: number;
  readonly totalBytes: number;
  readonly availableBytes: number;
  readonly files: number;
  readonly filesFree: number;
  readonly nameBytesMax: number;
}

export interface WriteOptions {
  /**
   * The kernel writes back pages of a mapping. They belong at their offset, even if the handle was
   * opened with O_APPEND.
   */
  readonly fromPageCache?: boolean;
  /**
   * Whether O_APPEND is set at the time of this write; fcntl(2) can change it after open(2).
   * Default: as opened.
   */
  readonly append?: boolean;
}

export interface TryWriteOptions extends WriteOptions {
  readonly unlessSuidSgid: boolean;
  /** As in Caller. */
  readonly pid?: number;
  /** As in OpContext. */
  readonly call?: Call | undefined;
}

export interface SetXattrOptions {
  /** XATTR_CREATE 1, XATTR_REPLACE 2. */
  readonly flags: number;
  /**
   * Set if the caller is not in the group of the file. Then setting an access list clears the
   * set-group-ID bit (posix_acl.c in Linux).
   */
  readonly clearSgid?: boolean;
  /** The call throws EAGAIN and changes nothing, unless the inode has this `version`. */
  readonly ifVersion?: number;
}

/** A request for a lock, in the kernel's terms. */
export interface LockRequest {
  /**
   * The kernel's number for the owner: a process (fcntl), or an open file description (flock,
   * F_OFD_SETLK).
   */
  readonly owner: bigint;
  /** True for flock(2), false for fcntl(2). Locks of the two kinds do not conflict. */
  readonly flock: boolean;
  readonly type: 'read' | 'write' | 'unlock';
  /** First and last byte, both inclusive, up to 2^63 - 1. */
  readonly first: bigint;
  readonly last: bigint;
  readonly pid: number;
}

/** A lock that conflicts with a request. */
export interface HeldLock {
  readonly type: 'read' | 'write';
  readonly first: bigint;
  readonly last: bigint;
  /** 0 if the process uses another mount. */
  readonly pid: number;
}

export interface OpenResult {
  readonly handle: FileHandle;
  /**
   * The pages that the kernel has cached for this inode are still valid and need not be dropped.
   */
  readonly keepCache: boolean;
  /** The file was opened with O_DIRECT. */
  readonly directIo: boolean;
  /**
   * The file has been locked on this mount. So `flush` must be called for every close(2), even of a
   * file opened for reading.
   */
  readonly lockable: boolean;
}

/** Source or destination of a copy. */
export interface CopyFileEnd {
  readonly ino: Ino;
  readonly handle: FileHandle;
  readonly offset: number;
}

/** The kernel's caches hold an inode that another client has changed. */
export interface CacheInvalidation {
  readonly ino: Ino;
  /** False if only the attributes have changed. */
  readonly data: boolean;
}

/** Any inode may have changed. The kernel can have millions, so they are not listed at once. */
export interface CacheReset {
  /** It may be used only during the call of the listener. */
  readonly isUnchanged: (ino: Ino) => boolean;
  /** The inodes whose attributes the kernel has to drop. They may be read later, but only once. */
  readonly inos: IterableIterator<Ino>;
}

export type InvalidationListener = (invalidations: readonly CacheInvalidation[], reset?: CacheReset) => void;

/** What a file system can ask of the kernel, beyond invalidations. No promise here rejects. */
export interface KernelControl {
  /** Whether `evict` works for an inode that the kernel references. */
  canEvict(ino: Ino): boolean;
  /**
   * Makes the kernel forget deleted inodes, unless they are in use. A bind mount, an O_PATH
   * descriptor and a working directory use an inode without opening it.
   */
  evict(inos: readonly Ino[]): Promise<void>;
  /** Asks the kernel to forget those of the inodes that it merely caches. It may be unable to. */
  prune?(inos: Iterable<Ino>): void;
  /** Whether the kernel seems to have the inode from an earlier worker. Certain for open files. */
  isInherited?(ino: Ino): boolean;
  /** Asks the kernel whether it still references such an inode, which must be a deleted one. */
  holdsInherited?(ino: Ino): boolean;
  /** The kernel has given up its last reference to the inode. */
  forgotten(ino: Ino): void;
  /**
   * Resolves when the next pages have arrived that the kernel has queued for write-back, if there
   * are any. Undefined: munmap(2) waits for all of them.
   */
  queuedPages(): Promise<void> | undefined;
  /** False if the process certainly has no shared map of the file. */
  mayShareMap?(pid: number, ino: Ino): Promise<boolean>;
}

/**
 * POSIX semantics by inode number. Front ends translate their requests to these calls. Every method
 * throws FsError.
 *
 * - Names are single components as bytes, never `.` or `..`.
 * - The kernel checks access permissions before a call arrives (default_permissions), unless the
 *   file system has `access`.
 * - An inode is referenced until `forget` if one of these returned its number: `lookup`,
 *   `lookupInode`, `create`, `mknod`, `mkdir`, `symlink`, `link`, or an entry of readdirplus.
 */
export interface FileSystem {
  /**
   * access(2) and chdir(2), with the bits R_OK, W_OK and X_OK. A file system that has this method
   * checks the permissions of all calls itself.
   */
  access?(ctx: OpContext, ino: Ino, wanted: number): Promise<void>;
  /** Takes an encoded MountQuestion about an inode, and returns an encoded MountAnswer. */
  ask?(ctx: OpContext, ino: Ino, question: Uint8Array): Promise<Uint8Array>;
  lookup(ctx: OpContext, parent: Ino, name: Uint8Array): Promise<Attr>;
  /**
   * `lookup` without waiting. Null: there is no such name. Undefined: call `lookup`. A promise and
   * an exception would cost more than this most frequent request itself.
   */
  tryLookup(parent: Ino, name: Uint8Array, caller?: Caller): Attr | null | undefined;
  /**
   * Finds the inode that a file handle names (open_by_handle_at(2)). It need not have been looked
   * up before. Throws ESTALE if the inode has no name.
   */
  lookupInode(ctx: OpContext, ino: Ino): Promise<Attr>;
  forget(ino: Ino, count: number): void;
  getattr(ctx: OpContext, ino: Ino, handle?: FileHandle): Promise<Attr>;
  /** `getattr` without waiting. Undefined: call `getattr`. */
  tryGetattr?(ino: Ino, caller?: Caller): Attr | undefined;
  setattr(ctx: OpContext, ino: Ino, request: SetAttrRequest, handle?: FileHandle): Promise<Attr>;
  readlink(ctx: OpContext, ino: Ino): Promise<Uint8Array>;
  /** `mode` has the type and the permission bits. */
  mknod(ctx: OpContext, parent: Ino, name: Uint8Array, mode: number, rdev: number): Promise<Attr>;
  mkdir(ctx: OpContext, parent: Ino, name: Uint8Array, mode: number): Promise<Attr>;
  symlink(ctx: OpContext, parent: Ino, name: Uint8Array, target: Uint8Array): Promise<Attr>;
  link(ctx: OpContext, ino: Ino, parent: Ino, name: Uint8Array): Promise<Attr>;
  unlink(ctx: OpContext, parent: Ino, name: Uint8Array): Promise<void>;
  rmdir(ctx: OpContext, parent: Ino, name: Uint8Array): Promise<void>;
  /**
   * `flags`: RENAME_NOREPLACE 1, RENAME_EXCHANGE 2, RENAME_WHITEOUT 4. The caller owns the
   * whiteout.
   */
  rename(
    ctx: OpContext,
    parent: Ino,
    name: Uint8Array,
    newParent: Ino,
    newName: Uint8Array,
    flags: number,
  ): Promise<void>;

  /**
   * `flags` are the Linux open flags without O_CREAT and O_EXCL. O_TRUNC truncates the file here.
   */
  open(ctx: OpContext, ino: Ino, flags: number): Promise<OpenResult>;
  /**
   * Creates a file. Throws EEXIST if the name exists, even without O_EXCL. Then the kernel looks
   * the file up and checks its permissions.
   */
  create(
    ctx: OpContext,
    parent: Ino,
    name: Uint8Array,
    mode: number,
    flags: number,
  ): Promise<OpenResult & { attr: Attr }>;
  /**
   * Opens a new file without a name (O_TMPFILE). `parent` determines its group and is not changed.
   * `link` can give it a name, unless `flags` has O_EXCL. Without a name, the file is gone when it
   * is closed.
   */
  tmpfile(ctx: OpContext, parent: Ino, mode: number, flags: number): Promise<OpenResult & { attr: Attr }>;
  /**
   * Reads up to `length` bytes, as a list of pieces. There are fewer only at the end of the file.
   * The caller must not change the pieces. With `pins`, they are valid until it releases these.
   */
  read(
    ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    offset: number,
    length: number,
    pins?: Pins,
  ): Promise<readonly Uint8Array[]>;
  /**
   * The caller may reuse `data` once the promise resolves. Returns the number of bytes written,
   * which is always all of them.
   */
  write(
    ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    offset: number,
    data: Uint8Array,
    options?: WriteOptions,
  ): Promise<number>;
  /**
   * The whole content of a small file that was just opened for reading, if it is in memory. The
   * caller puts it into the kernel's pages at once, and answers the open with `keepCache`. The
   * kernel has no pages of the file then, and no other descriptor. So it holds no lock of a page.
   */
  firstPages?(handle: FileHandle): readonly Uint8Array[] | undefined;
  /**
   * `write` without waiting. False: nothing was written, call `write`. With `unlessSuidSgid`, the
   * file must be known to have no bits that a write clears.
   */
  tryWrite?(handle: FileHandle, offset: number, data: Uint8Array, options: TryWriteOptions): boolean;
  /**
   * lseek(2) with SEEK_DATA or SEEK_HOLE. Throws ENXIO at or after the end of the file, and if no
   * data follows.
   */
  seek(
    ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    offset: number,
    whence: 'data' | 'hole',
  ): Promise<number>;
  /**
   * fallocate(2). With `mode` 0 or KEEP_SIZE (1), it reserves the range. PUNCH_HOLE (2, only
   * with KEEP_SIZE) and ZERO_RANGE (16) make zeros. All other modes throw EOPNOTSUPP.
   */
  fallocate(
    ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    mode: number,
    offset: number,
    length: number,
  ): Promise<void>;
  /**
   * copy_file_range(2), by reference. Returns the number of bytes copied. There are fewer at the
   * end of the source, and if one commit cannot copy all. Throws EOPNOTSUPP if the bytes themselves
   * have to be copied.
   */
  copyFileRange(ctx: OpContext, from: CopyFileEnd, to: CopyFileEnd, length: number): Promise<number>;
  /**
   * close(2) of one descriptor. When it resolves, everything written is durable; errors of earlier
   * writes are thrown here. Releases the fcntl(2) locks of `lockOwner` in this file.
   */
  flush(ctx: OpContext, ino: Ino, handle: FileHandle, lockOwner?: bigint): Promise<void>;
  fsync(ctx: OpContext, ino: Ino, handle: FileHandle, dataOnly: boolean): Promise<void>;
  /** fcntl(2) with F_GETLK. */
  getlk(ctx: OpContext, ino: Ino, handle: FileHandle, request: LockRequest): Promise<HeldLock | undefined>;
  /**
   * fcntl(2) with F_SETLK, or F_SETLKW if `wait` is set, and flock(2). Throws EAGAIN, EDEADLK,
   * ENOLCK, and EINTR if nothing was locked. When it resolves, reads see everything that was
   * written under the locks released before.
   */
  setlk(ctx: OpContext, ino: Ino, handle: FileHandle, request: LockRequest, wait: boolean): Promise<void>;
  /**
   * The last descriptor of the handle is closed. Releases the locks that were taken through this
   * handle alone.
   */
  release(ino: Ino, handle: FileHandle): Promise<void>;

  /** Of the `flags` of open(2), only O_NOATIME counts. */
  opendir(ctx: OpContext, ino: Ino, flags?: number): Promise<FileHandle>;
  /**
   * The next entries after `cookie`, at most `limit`. Cookie 0 is the start of the directory, with
   * `.` and `..` first. Empty at the end.
   */
  readdir(
    ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    cookie: number,
    limit: number,
    withAttrs: boolean,
  ): Promise<readonly DirectoryEntry[]>;
  releasedir(ino: Ino, handle: FileHandle): Promise<void>;
  fsyncdir(ctx: OpContext, ino: Ino, handle: FileHandle): Promise<void>;

  /**
   * syncfs(2): everything that was written or changed before is durable when it resolves. Throws
   * ETIMEDOUT after a time without progress, and EIO once if something was lost.
   */
  syncfs(ctx: OpContext): Promise<void>;
  /** With `ino`, the figures are those of the tightest quotas of that inode and of the caller. */
  statfs(ctx: OpContext, ino?: Ino): Promise<StatFs>;
  getxattr(ctx: OpContext, ino: Ino, name: Uint8Array): Promise<Uint8Array>;
  /** True if `getxattr` would throw ENODATA, and that is known without waiting. */
  lacksXattr(ino: Ino, name: Uint8Array, caller?: Caller): boolean;
  listxattr(ctx: OpContext, ino: Ino): Promise<readonly Uint8Array[]>;
  /**
   * `system.posix_acl_access` also sets the mode. Only directories can have
   * `system.posix_acl_default` (acl(5)).
   */
  setxattr(
    ctx: OpContext,
    ino: Ino,
    name: Uint8Array,
    value: Uint8Array,
    options: SetXattrOptions,
  ): Promise<void>;
  /** `ifVersion`: as in SetXattrOptions. */
  removexattr(ctx: OpContext, ino: Ino, name: Uint8Array, ifVersion?: number): Promise<void>;

  /** Whether only this client uses the directory now, so that its names will probably last. */
  mayKeepNames(directory: Ino): boolean;
  /** Whether another client must ask this one before it can see a change of the inode. */
  isExclusive(ino: Ino): boolean;
  /**
   * Whether the name leads to `attr`, or with null to nothing, under a lease that lasts a while.
   * Then the listener of `onInvalidate` is called for the directory or the inode, or with a reset,
   * before a change of them by another client is acknowledged.
   */
  isLeased(entry: Entry, attr: Attr | null): boolean;
  /** Whether `attr` is current, and the listener of `onInvalidate` learns of its next change. */
  isWatched(attr: Attr): boolean;
  /**
   * Sets the listener that tells the kernel to drop cached data. There is at most one. `told`
   * resolves once the kernel has done so.
   */
  onInvalidate(listener: InvalidationListener, told?: () => Promise<void>): void;
  /** Without this call, a deleted inode stays only while it is open or was just looked up. */
  useKernel?(control: KernelControl): void;
  /** Flushes all written data and closes. */
  close(): Promise<void>;
}

/** For decorators, which must pass the optional methods on too. */
export type WholeFileSystem = Required<Omit<FileSystem, 'access' | 'ask'>>;

/** A name in a directory. */
export interface Entry {
  readonly parent: Ino;
  readonly name: Uint8Array;
}

/** The file that a name led to when it was looked up. */
export interface ExpectedFile {
  readonly ino: Ino;
  /** `version` of its attributes at that time. */
  readonly version: number;
}

/** The file that gets the content of an unnamed one, and what else changes with it. */
export interface Overwrite extends Entry {
  readonly ino: Ino;
  /** If set, the file must still have this version. */
  readonly version?: number | undefined;
  readonly xattrs: readonly { readonly name: Uint8Array; readonly value: Uint8Array }[];
  readonly attributes: Pick<SetAttrRequest, 'uid' | 'gid' | 'mode'>;
}

/**
 * Conditional changes for the HTTP gateway. They take effect only if a name still leads to the
 * expected file.
 */
export interface ConditionalFileSystem extends FileSystem {
  /** The next reads of this handle go through [start, end) in order. It steers the prefetch. */
  willRead(handle: FileHandle, start: number, end: number): void;
  /**
   * Gives an unnamed file (`tmpfile`) the name of an existing file. The old file loses the name in
   * the same moment, so a lookup finds one of the two. The new content is durable before. Counts as
   * a lookup.
   *
   * Throws ENOENT if the name does not exist any more, EISDIR, and EAGAIN if the name leads to
   * another file than `expected`. Then nothing has changed.
   */
  linkOver(ctx: OpContext, ino: Ino, parent: Ino, name: Uint8Array, expected?: ExpectedFile): Promise<Attr>;
  /**
   * Moves the content and the mtime of an open unnamed file into `target`, in one commit. That
   * inode keeps its names and its rights. It loses its set-id bits, its capabilities, and the
   * attributes that describe the old content. The new content is durable before.
   *
   * Throws EAGAIN if the name leads to another file or version, and EOPNOTSUPP below level 7.
   */
  writeOver(ctx: OpContext, source: Omit<CopyFileEnd, 'offset'>, target: Overwrite): Promise<Attr>;
}
