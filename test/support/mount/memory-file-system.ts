import { fromBinary, toBinary } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { FILE_SIZE_BYTES_MAX, NAME_BYTES_MAX } from '../../../src/base/limits.ts';
import {
  O_ACCMODE,
  O_APPEND,
  O_DIRECT,
  O_EXCL,
  O_TRUNC,
  S_IFDIR,
  S_IFLNK,
  S_IFMT,
  S_IFREG,
  S_ISGID,
  S_ISUID,
  S_IXGRP,
} from '../../../src/base/posix.ts';
import { aclKindOf } from '../../../src/core/namespace/posix-acl.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Clock } from '../../../src/ports/clock.ts';
import type {
  Caller,
  CopyFileEnd,
  DirectoryEntry,
  FileHandle,
  FileSystem,
  InvalidationListener,
  OpContext,
  OpenResult,
  SetAttrRequest,
  SetXattrOptions,
  StatFs,
  WriteOptions,
} from '../../../src/ports/file-system.ts';
import { attrOf, MemoryTree, type Node, referenced } from './memory-tree.ts';
import { chmod, setXattr } from './memory-xattrs.ts';

const FALLOC_KEEP_SIZE = 1;
const FALLOC_PUNCH_HOLE = 2;
const FALLOC_ZERO_RANGE = 16;

interface OpenFile {
  readonly node: Node;
  readonly flags: number;
  /** Directories only: the entries as of the last read from the start. */
  snapshot: readonly (readonly [name: string, ino: Ino])[];
}

/** A FileSystem in memory with POSIX semantics, to test and measure FUSE front ends. */
export class MemoryFileSystem implements FileSystem {
  readonly #tree: MemoryTree;
  readonly #handles = new Map<FileHandle, OpenFile>();
  #nextHandle = 1;
  #onInvalidate: InvalidationListener = () => {};

  constructor(components: { clock: Pick<Clock, 'wallTime'> }) {
    this.#tree = new MemoryTree(components.clock);
  }

  // For tests

  /** Number of references that the kernel holds, over all inodes. */
  lookupCount(): number {
    let sum = 0;
    for (const node of this.#tree.nodes.values()) sum += node.lookups;
    return sum;
  }

  openHandles(): number {
    return this.#handles.size;
  }

  inodes(): number {
    return this.#tree.nodes.size;
  }

  /** Sends invalidations, as if another client had changed these inodes. */
  invalidate(...call: Parameters<InvalidationListener>): void {
    this.#onInvalidate(...call);
  }

  // FileSystem: names and attributes

  async lookup(_ctx: OpContext, parent: Ino, name: Uint8Array): Promise<Attr> {
    return referenced(this.#tree.child(parent, name));
  }

  tryLookup(_parent: Ino, _name: Uint8Array): Attr | null | undefined {
    return undefined;
  }

  protected lookupAtOnce(parent: Ino, name: Uint8Array): Attr | null {
    const ino = this.#tree.directory(parent).entries.get(toBinary(name));
    return ino === undefined ? null : referenced(this.#tree.node(ino));
  }

  lacksXattr(): boolean {
    return false;
  }

  async lookupInode(_ctx: OpContext, ino: Ino): Promise<Attr> {
    const node = this.#tree.node(ino);
    if (node.nlink === 0) throw new FsError('ESTALE');
    return referenced(node);
  }

  forget(ino: Ino, count: number): void {
    const node = this.#tree.nodes.get(ino);
    if (node === undefined || ino === ROOT_INO) return;
    if (count > node.lookups) {
      throw new FsError('EINVAL', `inode ${ino} is forgotten more often than looked up`);
    }
    node.lookups -= count;
    this.#tree.reap(node);
  }

  async getattr(_ctx: OpContext, ino: Ino): Promise<Attr> {
    return attrOf(this.#tree.node(ino));
  }

  async setattr(_ctx: OpContext, ino: Ino, request: SetAttrRequest): Promise<Attr> {
    const node = this.#tree.node(ino);
    if (request.size !== undefined) this.#truncate(ino, request.size);
    if (request.mode !== undefined) chmod(node, request.mode);
    if (request.clearSuidSgid === true) this.#clearSuidSgid(node);
    node.uid = request.uid ?? node.uid;
    node.gid = request.gid ?? node.gid;
    this.#tree.touch(node, request.size === undefined ? 'attributes' : 'content');
    if (request.atime !== undefined) node.atime = request.atime === 'now' ? node.ctime : request.atime;
    if (request.mtime !== undefined) node.mtime = request.mtime === 'now' ? node.ctime : request.mtime;
    return attrOf(node);
  }

  #truncate(ino: Ino, size: number): void {
    const file = this.#tree.file(ino);
    if (size > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
    file.content.truncate(size);
  }

  async readlink(_ctx: OpContext, ino: Ino): Promise<Uint8Array> {
    const { target } = this.#tree.node(ino);
    if (target === undefined) throw new FsError('EINVAL');
    return target;
  }

  async mknod(
    { caller }: OpContext,
    parent: Ino,
    name: Uint8Array,
    mode: number,
    rdev: number,
  ): Promise<Attr> {
    return referenced(this.#tree.make(caller, parent, name, mode, rdev));
  }

  async mkdir({ caller }: OpContext, parent: Ino, name: Uint8Array, mode: number): Promise<Attr> {
    return referenced(this.#tree.make(caller, parent, name, S_IFDIR | (mode & 0o7777), 0));
  }

  async symlink({ caller }: OpContext, parent: Ino, name: Uint8Array, target: Uint8Array): Promise<Attr> {
    return referenced(this.#tree.make(caller, parent, name, S_IFLNK | 0o777, 0, target));
  }

  async link(_ctx: OpContext, ino: Ino, parentIno: Ino, name: Uint8Array): Promise<Attr> {
    return referenced(this.#tree.link(ino, parentIno, name));
  }

  async unlink(_ctx: OpContext, parentIno: Ino, name: Uint8Array): Promise<void> {
    const node = this.#tree.child(parentIno, name);
    if (node.entries !== undefined) throw new FsError('EISDIR');
    this.#tree.removeEntry(parentIno, name, node);
  }

  async rmdir(_ctx: OpContext, parentIno: Ino, name: Uint8Array): Promise<void> {
    const node = this.#tree.child(parentIno, name);
    if (node.entries === undefined) throw new FsError('ENOTDIR');
    if (node.entries.size > 0) throw new FsError('ENOTEMPTY');
    this.#tree.removeEntry(parentIno, name, node);
  }

  async rename(
    { caller }: OpContext,
    fromIno: Ino,
    name: Uint8Array,
    toIno: Ino,
    newName: Uint8Array,
    flags: number,
  ): Promise<void> {
    this.#tree.rename(caller, { parent: fromIno, name }, { parent: toIno, name: newName }, flags);
  }

  // FileSystem: open files

  #open(handle: FileHandle): OpenFile {
    const open = this.#handles.get(handle);
    if (open === undefined) throw new FsError('EBADF');
    return open;
  }

  #newHandle(node: Node, flags: number): FileHandle {
    const handle = this.#nextHandle++;
    node.opens++;
    this.#handles.set(handle, { node, flags, snapshot: [] });
    return handle;
  }

  #opened(node: Node, flags: number): OpenResult {
    const handle = this.#newHandle(node, flags);
    return { handle, keepCache: true, directIo: (flags & O_DIRECT) !== 0, lockable: false };
  }

  #closeHandle(handle: FileHandle): void {
    const { node } = this.#open(handle);
    this.#handles.delete(handle);
    node.opens--;
    this.#tree.reap(node);
  }

  async open(_ctx: OpContext, ino: Ino, flags: number): Promise<OpenResult> {
    const file = this.#tree.file(ino);
    if ((flags & O_TRUNC) !== 0 && (flags & O_ACCMODE) !== 0) {
      file.content.truncate(0);
      this.#tree.touch(file, 'content');
    }
    return this.#opened(file, flags);
  }

  async create(
    { caller }: OpContext,
    parent: Ino,
    name: Uint8Array,
    mode: number,
    flags: number,
  ): Promise<OpenResult & { attr: Attr }> {
    const node = this.#tree.make(caller, parent, name, S_IFREG | (mode & 0o7777), 0);
    return { ...this.#opened(node, flags), attr: referenced(node) };
  }

  async tmpfile(
    { caller }: OpContext,
    parentIno: Ino,
    mode: number,
    flags: number,
  ): Promise<OpenResult & { attr: Attr }> {
    const node = this.#tree.makeUnnamed(caller, parentIno, mode, (flags & O_EXCL) === 0);
    return { ...this.#opened(node, flags), attr: referenced(node) };
  }

  async read(
    _ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    offset: number,
    length: number,
  ): Promise<readonly Uint8Array[]> {
    this.#open(handle);
    return this.#tree.file(ino).content.read(offset, length);
  }

  async write(
    _ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    offset: number,
    data: Uint8Array,
    options: WriteOptions = {},
  ): Promise<number> {
    const { flags } = this.#open(handle);
    const file = this.#tree.file(ino);
    const append = (options.append ?? (flags & O_APPEND) !== 0) && options.fromPageCache !== true;
    const at = append ? file.content.size : offset;
    if (at + data.length > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
    file.content.write(at, data);
    this.#tree.touch(file, 'content');
    return data.length;
  }

  async seek(
    _ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    offset: number,
    whence: 'data' | 'hole',
  ): Promise<number> {
    this.#open(handle);
    const { content } = this.#tree.file(ino);
    const found = offset < 0 || offset >= content.size ? undefined : content.seek(offset, whence);
    if (found === undefined) throw new FsError('ENXIO');
    return found;
  }

  async fallocate(
    { caller }: OpContext,
    ino: Ino,
    handle: FileHandle,
    mode: number,
    offset: number,
    length: number,
  ): Promise<void> {
    const file = this.#tree.file(ino);
    if ((this.#open(handle).flags & O_ACCMODE) === 0) throw new FsError('EBADF');
    if (offset < 0 || length <= 0) throw new FsError('EINVAL');
    const known = (mode & ~FALLOC_KEEP_SIZE) === 0 || (mode & ~FALLOC_KEEP_SIZE) === FALLOC_ZERO_RANGE;
    if (!known && mode !== (FALLOC_PUNCH_HOLE | FALLOC_KEEP_SIZE)) throw new FsError('EOPNOTSUPP');
    const end = offset + length;
    if (end > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
    if ((mode & ~FALLOC_KEEP_SIZE) !== 0) file.content.punch(offset, Math.min(end, file.content.size));
    if ((mode & FALLOC_KEEP_SIZE) === 0) file.content.size = Math.max(file.content.size, end);
    this.#modified(caller, file);
  }

  async copyFileRange(
    { caller }: OpContext,
    from: CopyFileEnd,
    to: CopyFileEnd,
    length: number,
  ): Promise<number> {
    const [source, target] = [this.#tree.file(from.ino), this.#tree.file(to.ino)];
    this.#open(from.handle);
    // The kernel passes the current state of O_APPEND, which can change after open(2).
    if ((this.#open(to.handle).flags & O_ACCMODE) === 0) throw new FsError('EBADF');
    const asked = Math.max(0, Math.min(length, source.content.size - from.offset));
    if (asked > 0 && to.offset >= FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
    const copied = Math.min(asked, FILE_SIZE_BYTES_MAX - to.offset);
    if (source === target && Math.abs(from.offset - to.offset) < asked) throw new FsError('EINVAL');
    if (copied === 0) return 0;
    target.content.copy(source.content, from.offset, to.offset, copied);
    this.#modified(caller, target);
    return copied;
  }

  #modified(caller: Caller, node: Node): void {
    if (caller.uid !== 0) this.#clearSuidSgid(node);
    this.#tree.touch(node, 'content');
  }

  #clearSuidSgid(node: Node): void {
    node.mode &= ~S_ISUID;
    if ((node.mode & S_IXGRP) !== 0) node.mode &= ~S_ISGID;
  }

  async flush(_ctx: OpContext, _ino: Ino, handle: FileHandle): Promise<void> {
    this.#open(handle);
  }

  async fsync(_ctx: OpContext, _ino: Ino, handle: FileHandle): Promise<void> {
    this.#open(handle);
  }

  /** The kernel handles the locks of mounts of this file system. */
  async getlk(): Promise<undefined> {
    throw new FsError('ENOLCK');
  }

  async setlk(): Promise<void> {
    throw new FsError('ENOLCK');
  }

  async release(_ino: Ino, handle: FileHandle): Promise<void> {
    this.#closeHandle(handle);
  }

  // FileSystem: directories

  async opendir(_ctx: OpContext, ino: Ino): Promise<FileHandle> {
    return this.#newHandle(this.#tree.directory(ino), 0);
  }

  async readdir(
    _ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    cookie: number,
    limit: number,
    withAttrs: boolean,
  ): Promise<readonly DirectoryEntry[]> {
    const open = this.#open(handle);
    const directory = this.#tree.directory(ino);
    if (cookie === 0) open.snapshot = [['.', ino], ['..', directory.parent], ...directory.entries];
    const out: DirectoryEntry[] = [];
    for (let i = cookie; i < open.snapshot.length && out.length < limit; i++) {
      const [name, childIno] = open.snapshot[i]!;
      const child = this.#tree.nodes.get(childIno);
      if (child === undefined || child.nlink === 0) continue; // removed since the snapshot
      const plain = { name: fromBinary(name), ino: childIno, type: child.mode & S_IFMT, cookie: i + 1 };
      out.push(withAttrs && i >= 2 ? { ...plain, attr: referenced(child) } : plain);
    }
    return out;
  }

  async releasedir(_ino: Ino, handle: FileHandle): Promise<void> {
    this.#closeHandle(handle);
  }

  async fsyncdir(_ctx: OpContext, _ino: Ino, handle: FileHandle): Promise<void> {
    this.#open(handle);
  }

  // FileSystem: other requests

  async syncfs(): Promise<void> {}

  async statfs(): Promise<StatFs> {
    return {
      blockSizeBytes: 4096,
      totalBytes: 2 ** 40,
      availableBytes: 2 ** 39,
      files: this.#tree.nodes.size + 2 ** 32,
      filesFree: 2 ** 32,
      nameBytesMax: NAME_BYTES_MAX,
    };
  }

  async getxattr(_ctx: OpContext, ino: Ino, name: Uint8Array): Promise<Uint8Array> {
    const value = this.#tree.node(ino).xattrs.get(toBinary(name));
    if (value === undefined) throw new FsError('ENODATA');
    return value;
  }

  async listxattr(_ctx: OpContext, ino: Ino): Promise<readonly Uint8Array[]> {
    return [...this.#tree.node(ino).xattrs.keys()].map(fromBinary);
  }

  async setxattr(
    _ctx: OpContext,
    ino: Ino,
    name: Uint8Array,
    value: Uint8Array,
    options: SetXattrOptions,
  ): Promise<void> {
    const node = this.#tree.node(ino);
    if (setXattr(node, name, value, options)) this.#tree.touch(node, 'attributes');
  }

  async removexattr(_ctx: OpContext, ino: Ino, name: Uint8Array): Promise<void> {
    const node = this.#tree.node(ino);
    if (!node.xattrs.delete(toBinary(name))) {
      if (aclKindOf(name) !== undefined) return;
      throw new FsError('ENODATA');
    }
    this.#tree.touch(node, 'attributes');
  }

  isExclusive(): boolean {
    return this.mayKeepNames();
  }

  mayKeepNames(): boolean {
    return false;
  }

  isLeased(): boolean {
    return false;
  }

  isWatched(): boolean {
    return true;
  }

  onInvalidate(listener: InvalidationListener): void {
    this.#onInvalidate = listener;
  }

  async close(): Promise<void> {}
}
