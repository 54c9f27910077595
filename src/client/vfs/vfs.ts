import { assert } from '../../base/assert.ts';
import { FsError } from '../../base/errno.ts';
import { type Ino, ROOT_INO } from '../../base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX, CHUNK_SIZE_BYTES, READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import type { Pins } from '../../base/pins.ts';
import { checkName, isSymlink, S_IFDIR } from '../../base/posix.ts';
import type { RequestSnapshot } from '../../base/request-stats.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type {
  Caller,
  ConditionalFileSystem,
  CopyFileEnd,
  DirectoryEntry,
  Entry,
  ExpectedFile,
  FileHandle,
  HeldLock,
  InvalidationListener,
  KernelControl,
  LockRequest,
  OpContext,
  OpenResult,
  Overwrite,
  SetAttrRequest,
  SetXattrOptions,
  StatFs,
  TryWriteOptions,
  WriteOptions,
} from '../../ports/file-system.ts';
import type { Expectation, FileChange, WholeContent, WholeFiles } from '../../ports/whole-files.ts';
import { earlierWrite } from '../state/steps.ts';
import type { WriteBackCounters } from './block-uploads.ts';
import { newBodyBudget } from './body-budget.ts';
import { Compactor } from './compaction/compactor.ts';
import type { VfsComponents } from './components.ts';
import type { VfsContext } from './context.ts';
import { VfsCore } from './core.ts';
import { firstPages } from './first-pages.ts';
import { VFS_BODY_BYTES_MAX } from './limits.ts';
import type { LoadCounter } from './load/load-counter.ts';
import { Locks } from './locks/locks.ts';
import type { LossCounts } from './losses.ts';
import * as op from './op.ts';
import type { OpenFile } from './open-file.ts';
import { OperationStats } from './operation-stats.ts';
import { commitCall } from './ops/commit-call.ts';
import { copyRange } from './ops/copy-range.ts';
import { fallocate } from './ops/fallocate.ts';
import { lookup, lookupInode, tryLookup } from './ops/lookup.ts';
import { link, linkOver, makeNode, symlink } from './ops/make.ts';
import { create, open, opendir, releaseUnclaimed, tmpfile } from './ops/open.ts';
import { rename } from './ops/rename.ts';
import { seekData, seekHole } from './ops/seek.ts';
import { setattr } from './ops/set-attr.ts';
import { statfs } from './ops/statfs.ts';
import { flush, fsync, letGo } from './ops/sync.ts';
import { transact } from './ops/transact.ts';
import { tryWrite, write } from './ops/write.ts';
import { writeOver } from './ops/write-over.ts';
import { getxattr, lacksXattr, listxattr, removexattr, setxattr } from './ops/xattr.ts';
import { DEFAULT_VFS_OPTIONS, type VfsOptions } from './options.ts';
import { prefetchFiles } from './planned-reads.ts';
import { readFile } from './reader.ts';
import { Settling } from './settling.ts';
import { SharedCommits } from './shared-commits.ts';
import { storeAll, storeOrDrop } from './store-all.ts';
import { interruptible } from './wait.ts';
import { WholeContents } from './whole-contents.ts';
import { WriteBack } from './write-back.ts';

const OPENS = ['open', 'create', 'tmpfile', 'opendir'];

export interface VfsStats {
  readonly operations: readonly RequestSnapshot[];
  readonly writeBack: Readonly<WriteBackCounters>;
  readonly dirtyBytes: number;
  readonly openInodes: number;
  readonly handles: number;
  readonly knownInodes: number;
  readonly windowsCompacted: number;
}

/** `ino` is the number that the cluster knows. */
type Operation<T> = (ctx: VfsContext, ino: Ino) => Promise<T>;

const lengthOf = (pieces: readonly Uint8Array[]): number =>
  pieces.reduce((sum, { length }) => sum + length, 0);

/**
 * POSIX semantics over the metadata cluster and the block ring. Each operation has one method here;
 * its code is in `ops/`.
 *
 * `close` flushes all data. It does not close the services in `components`, because it did not open
 * them.
 */
export class Vfs implements ConditionalFileSystem, WholeFiles {
  readonly load: LoadCounter;
  readonly bodies = newBodyBudget(VFS_BODY_BYTES_MAX);
  readonly #core: VfsCore;
  readonly #compactor: Compactor;
  readonly #writeBack: WriteBack;
  readonly #locks: Locks;
  readonly #contents: WholeContents;
  readonly #commits: SharedCommits;
  readonly #stats: OperationStats;
  #closing: Promise<void> | undefined;
  /** False: `syncfs` fails at once, so that an unmount does not wait for the servers again. */
  syncWaits = true;
  readonly #takeover: Settling | undefined;

  constructor(components: VfsComponents, options: Partial<VfsOptions> = {}) {
    const encrypted = components.blocks.encryptedLength !== undefined;
    const all = { ...DEFAULT_VFS_OPTIONS, ...options, ...(encrypted && { inlineBytesMax: 0 }) };
    assert(CHUNK_SIZE_BYTES % all.blockSizeBytes === 0, 'a block never crosses a chunk boundary');
    assert(all.blockSizeBytes <= BLOCK_SIZE_BYTES_MAX, 'the block size is within its limit');
    this.#core = new VfsCore(components, all);
    this.load = this.#core.load;
    this.#stats = new OperationStats(this.#core);
    this.#compactor = new Compactor(this.#core);
    this.#writeBack = new WriteBack(this.#core, this.#compactor);
    this.#locks = new Locks(this.#core, this.#writeBack);
    this.#contents = new WholeContents(this.#core);
    this.#commits = new SharedCommits(components.timers);
    components.meta.packInto(components.blocks);
    const { intents } = components;
    const parts = { core: this.#core, writeBack: this.#writeBack, locks: this.#locks, files: this };
    if (intents?.isInherited === true) this.#takeover = new Settling(parts, intents);
  }

  /** Resolves when a successor runs calls. They wait for it by themselves. */
  get takeover(): Promise<void> {
    return this.#takeover?.done ?? Promise.resolve();
  }

  /** Whether a call may be answered from the caches. */
  get #isReady(): boolean {
    return this.#closing === undefined && !this.#core.isTakingOver;
  }

  /** The kernel calls every root directory 1, also a subdirectory or the path of a key. */
  #real(ino: Ino): Ino {
    return ino === ROOT_INO ? (this.#core.root ?? ino) : ino;
  }

  /** Runs an operation. Throws EIO once the VFS is closing. Handles can still be released then. */
  #run<T>(ctx: OpContext, name: string, ino: Ino, work: Operation<T>, file?: OpenFile): Promise<T> {
    this.load.operation(file?.opener ?? ctx.caller, file?.place ?? this.#real(ino));
    return this.#stats.measure(name, ino, () => {
      if (this.#closing !== undefined) throw new FsError('EIO', 'closed');
      const core = this.#core;
      const { caller, signal, call } = ctx;
      const start = (): Promise<T> =>
        work({ core, writeBack: this.#writeBack, caller, signal, call }, this.#real(ino));
      // A close needs no attributes, and releases its locks even if it fails.
      const isClose = name === 'flush';
      const waiting = this.#takeover?.wait(isClose ? 0 : ino, signal);
      const result = waiting?.then(start, isClose ? start : undefined) ?? start();
      if (call?.isInherited !== true || !OPENS.includes(name)) return result;
      return result.finally(() => releaseUnclaimed({ core, files: this }, call));
    });
  }

  /** The same for an operation that finds an inode, so that the kernel knows it or has it open. */
  #find<T>(ctx: OpContext, name: string, ino: Ino, work: Operation<T>): Promise<T> {
    // A call that a successor repeats may have made its inode long ago.
    const onlyCreates = (name === 'create' || name === 'tmpfile') && ctx.call?.isInherited !== true;
    return this.#core.opening.run(() => this.#run(ctx, name, ino, work), onlyCreates);
  }

  /** Notes for whom and where the load of a new handle counts. */
  #opened<T extends OpenResult>({ caller }: VfsContext, opened: T, madeIn?: Ino): T {
    const file = this.#core.handles.openFile(opened.handle);
    if (file !== undefined) [file.opener, file.madeIn] = [caller, madeIn];
    return opened;
  }

  stats(): VfsStats {
    return {
      operations: this.#stats.snapshot(),
      writeBack: { ...this.#writeBack.counters },
      dirtyBytes: this.#core.budget.usedBytes,
      openInodes: this.#core.inodes.size,
      handles: this.#core.handles.size,
      knownInodes: this.#core.kernel.knownInodes,
      windowsCompacted: this.#compactor.compacted,
    };
  }

  lookup(ctx: OpContext, parent: Ino, name: Uint8Array): Promise<Attr> {
    return this.#find(ctx, 'lookup', parent, (ctx, parent) => lookup(ctx, parent, name));
  }

  tryLookup(parent: Ino, name: Uint8Array, caller?: Caller): Attr | null | undefined {
    const found = this.#isReady ? tryLookup(this.#core, this.#real(parent), name) : undefined;
    if (found !== undefined) this.#stats.note('lookup', 0, found === null ? 'ENOENT' : 'ok');
    if (found !== undefined && caller !== undefined) this.load.operation(caller, this.#real(parent));
    return found;
  }

  lookupInode(ctx: OpContext, ino: Ino): Promise<Attr> {
    return this.#find(ctx, 'lookup', ino, (ctx, ino) => lookupInode(ctx, ino));
  }

  forget(ino: Ino, count: number): void {
    this.#core.kernel.forget(this.#real(ino), count);
    const state = this.#core.inodes.get(ino);
    if (state) this.#core.discardIfUnreachable(state);
  }

  getattr(ctx: OpContext, ino: Ino, _handle?: FileHandle): Promise<Attr> {
    return this.#run(ctx, 'getattr', ino, async ({ core, signal }, ino) =>
      core.view(await core.meta.getattr(ino, signal), signal),
    );
  }

  tryGetattr(ino: Ino, caller?: Caller): Attr | undefined {
    const attr = this.cachedAttr(ino);
    if (attr !== undefined) this.#stats.note('getattr', 0, 'ok');
    if (attr !== undefined && caller !== undefined) this.load.operation(caller, attr.ino);
    return attr;
  }

  /** See KnownFiles, for the next three methods too. */
  cachedAttr(ino: Ino): Attr | undefined {
    const cached = this.#isReady ? this.#core.meta.cached?.attr(this.#real(ino)) : undefined;
    return cached && this.#core.tryView(cached);
  }

  cachedLookup(parent: Ino, name: Uint8Array): Attr | null | undefined {
    return this.#isReady ? this.#core.meta.cached?.lookup(this.#real(parent), name) : undefined;
  }

  isOpen(ino: Ino): boolean {
    return this.#core.inodes.isOpen(ino);
  }

  references(ino: Ino): number {
    return this.#core.kernel.references(ino);
  }

  setattr(ctx: OpContext, ino: Ino, request: SetAttrRequest, handle?: FileHandle): Promise<Attr> {
    return this.#run(ctx, 'setattr', ino, (ctx, ino) => setattr(ctx, ino, request, handle));
  }

  readlink(ctx: OpContext, ino: Ino): Promise<Uint8Array> {
    return this.#run(ctx, 'readlink', ino, async ({ core, signal }) => {
      const attr = await core.meta.getattr(ino, signal);
      if (!isSymlink(attr)) throw new FsError('EINVAL', 'not a symbolic link');
      core.reads.note(attr);
      return attr.symlinkTarget;
    });
  }

  mknod(ctx: OpContext, parent: Ino, name: Uint8Array, mode: number, rdev: number): Promise<Attr> {
    return this.#run(ctx, 'mknod', parent, (ctx, parent) => makeNode(ctx, { parent, name, mode, rdev }));
  }

  mkdir(ctx: OpContext, parent: Ino, name: Uint8Array, mode: number): Promise<Attr> {
    const node = { name, mode: S_IFDIR | (mode & 0o7777) };
    return this.#run(ctx, 'mkdir', parent, (ctx, parent) => makeNode(ctx, { ...node, parent }));
  }

  symlink(ctx: OpContext, parent: Ino, name: Uint8Array, target: Uint8Array): Promise<Attr> {
    return this.#run(ctx, 'symlink', parent, (ctx, parent) => symlink(ctx, parent, name, target));
  }

  link(ctx: OpContext, ino: Ino, parent: Ino, name: Uint8Array): Promise<Attr> {
    return this.#run(ctx, 'link', ino, (ctx) => link(ctx, ino, this.#real(parent), name));
  }

  linkOver(ctx: OpContext, ino: Ino, parent: Ino, name: Uint8Array, expected?: ExpectedFile): Promise<Attr> {
    return this.#run(ctx, 'link', ino, (ctx) =>
      linkOver(ctx, ino, { parent: this.#real(parent), name }, expected),
    );
  }

  writeOver(ctx: OpContext, { handle }: Omit<CopyFileEnd, 'offset'>, target: Overwrite): Promise<Attr> {
    return this.#run(ctx, 'copyFileRange', target.ino, (ctx) =>
      writeOver(ctx, ctx.core.handles.file(handle), { ...target, parent: this.#real(target.parent) }),
    );
  }

  unlink(ctx: OpContext, parent: Ino, name: Uint8Array): Promise<void> {
    return this.#run(ctx, 'unlink', parent, async (ctx, parent) => {
      checkName(name);
      await commitCall(ctx, [op.unlink(parent, name)]);
    });
  }

  readWhole(content: WholeContent, layouts?: Parameters<WholeFiles['readWhole']>[1]): Promise<Uint8Array> {
    return this.#contents.read(content, layouts);
  }

  prefetch(files: Parameters<WholeFiles['prefetch']>[0]): Promise<void> {
    return prefetchFiles(this.#core, files);
  }

  noteRead(attr: Attr): void {
    this.#core.reads.note(attr);
  }

  storeAhead(bytes: Uint8Array): Promise<unknown> {
    return this.#contents.upload(bytes);
  }

  transact(
    ctx: OpContext,
    expected: readonly (Expectation | ExpectedFile)[],
    changes: readonly FileChange[],
  ): Promise<readonly (Attr | undefined)[]> {
    const parts = { contents: this.#contents, commits: this.#commits };
    const place = changes[0]?.entry.parent ?? (0 as Ino);
    return this.#run(ctx, 'transact', place, (ctx) => transact(ctx, parts, expected, changes));
  }

  rmdir(ctx: OpContext, parent: Ino, name: Uint8Array): Promise<void> {
    return this.#run(ctx, 'rmdir', parent, async (ctx, parent) => {
      checkName(name);
      await commitCall(ctx, [op.removeDir(parent, name)]);
    });
  }

  rename(
    ctx: OpContext,
    parent: Ino,
    name: Uint8Array,
    newParent: Ino,
    newName: Uint8Array,
    flags: number,
  ): Promise<void> {
    return this.#run(ctx, 'rename', parent, (ctx, parent) =>
      rename(ctx, { parent, name }, { parent: this.#real(newParent), name: newName }, flags),
    );
  }

  open(ctx: OpContext, ino: Ino, flags: number): Promise<OpenResult> {
    return this.#find(ctx, 'open', ino, async (ctx, ino) => {
      const opened = this.#opened(ctx, await open(ctx, ino, flags));
      return this.#locks.wasLocked(ino) ? { ...opened, lockable: true } : opened;
    });
  }

  create(
    ctx: OpContext,
    parent: Ino,
    name: Uint8Array,
    mode: number,
    flags: number,
  ): Promise<OpenResult & { attr: Attr }> {
    return this.#find(ctx, 'create', parent, async (ctx, parent) =>
      this.#opened(ctx, await create(ctx, parent, name, mode, flags), parent),
    );
  }

  tmpfile(ctx: OpContext, parent: Ino, mode: number, flags: number): Promise<OpenResult & { attr: Attr }> {
    return this.#find(ctx, 'tmpfile', parent, async (ctx, parent) =>
      this.#opened(ctx, await tmpfile(ctx, parent, mode, flags), parent),
    );
  }

  read(
    ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    offset: number,
    length: number,
    pins?: Pins,
  ): Promise<readonly Uint8Array[]> {
    this.#core.kernel.used(ino, handle);
    const file = this.#core.handles.openFile(handle);
    const read: Operation<readonly Uint8Array[]> = (ctx) =>
      readFile(ctx, ctx.core.handles.file(handle), offset, length, pins);
    return this.#run(ctx, 'read', ino, read, file);
  }

  willRead(handle: FileHandle, from: number, to: number): void {
    this.#core.handles.openFile(handle)?.readAhead.announce({ from, to });
  }

  write(
    ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    offset: number,
    data: Uint8Array,
    options?: WriteOptions,
  ): Promise<number> {
    const written = earlierWrite(ctx.call);
    if (written !== undefined) return Promise.resolve(written);
    const file = this.#core.handles.openFile(handle);
    const copy: Operation<number> = async (ctx) => {
      const bytes = await write(ctx, ctx.core.handles.file(handle), offset, data, options);
      this.load.written(file?.opener ?? ctx.caller, file?.place ?? ino, bytes);
      return bytes;
    };
    const copying = this.#run(ctx, 'write', ino, copy, file);
    // Later changes wait for pages from their arrival on, also if the write itself must wait.
    const mapped = options?.fromPageCache === true ? file : undefined;
    return mapped === undefined ? copying : this.#writeBack.mapped.receive(mapped, copying);
  }

  firstPages(handle: FileHandle): readonly Uint8Array[] | undefined {
    const file = this.#isReady ? this.#core.handles.openFile(handle) : undefined;
    const pieces = file && firstPages(this.#core, file);
    if (pieces !== undefined) this.load.read(file!.opener, file!.place, lengthOf(pieces));
    return pieces;
  }

  tryWrite(handle: FileHandle, offset: number, data: Uint8Array, options: TryWriteOptions): boolean {
    const core = this.#core;
    const file = this.#isReady ? core.handles.openFile(handle) : undefined;
    if (file === undefined || file.state.stale || options.call?.isInherited === true) return false;
    if (this.#takeover !== undefined && file.state.attr.version === 0) return false;
    const startMs = core.timers.nowMs();
    const written = tryWrite(
      { core, writeBack: this.#writeBack, call: options.call },
      file,
      offset,
      data,
      options,
    );
    if (!written) return false;
    this.#stats.note('write', core.timers.nowMs() - startMs, 'ok');
    this.load.operation(file.opener, file.place);
    this.load.written(file.opener, file.place, data.length);
    return true;
  }

  seek(
    ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    offset: number,
    whence: 'data' | 'hole',
  ): Promise<number> {
    const seek = whence === 'data' ? seekData : seekHole;
    return this.#run(ctx, 'seek', ino, (ctx) => seek(ctx, ctx.core.handles.file(handle), offset));
  }

  fallocate(
    ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    mode: number,
    offset: number,
    length: number,
  ): Promise<void> {
    const range = { mode, offset, length };
    return this.#run(ctx, 'fallocate', ino, (ctx) => fallocate(ctx, ctx.core.handles.file(handle), range));
  }

  copyFileRange(ctx: OpContext, from: CopyFileEnd, to: CopyFileEnd, length: number): Promise<number> {
    return this.#run(ctx, 'copy_file_range', to.ino, (ctx) => {
      const source = { file: ctx.core.handles.file(from.handle), offset: from.offset };
      const target = { file: ctx.core.handles.file(to.handle), offset: to.offset };
      return copyRange(ctx, source, target, length);
    });
  }

  flush(ctx: OpContext, ino: Ino, handle: FileHandle, lockOwner?: bigint): Promise<void> {
    this.#core.kernel.used(ino, handle);
    return this.#run(ctx, 'flush', ino, async (ctx) => {
      const file = ctx.core.handles.fileToClose(handle);
      // Started before the flush, so that the locks are released even if the flush fails.
      const unlocked = lockOwner === undefined ? undefined : this.#locks.releaseOwner(file.state, lockOwner);
      try {
        await flush(ctx, file);
        if (unlocked !== undefined) await interruptible(unlocked, ctx.signal);
      } finally {
        this.#locks.closing.flushed(ino, handle);
      }
    });
  }

  getlk(ctx: OpContext, ino: Ino, handle: FileHandle, request: LockRequest): Promise<HeldLock | undefined> {
    return this.#run(ctx, 'getlk', ino, ({ signal }) => this.#locks.get(handle, request, signal));
  }

  setlk(ctx: OpContext, ino: Ino, handle: FileHandle, request: LockRequest, wait: boolean): Promise<void> {
    return this.#run(ctx, 'setlk', ino, ({ signal }) => this.#locks.set(handle, request, wait, signal));
  }

  fsync(ctx: OpContext, ino: Ino, handle: FileHandle, _dataOnly: boolean): Promise<void> {
    return this.#run(ctx, 'fsync', ino, (ctx) => fsync(ctx, ctx.core.handles.file(handle)));
  }

  release(ino: Ino, handle: FileHandle): Promise<void> {
    return this.#stats.measure('release', ino, async () => {
      const file = this.#core.handles.removeFile(handle);
      const { state, saved } = file;
      this.load.operation(file.opener, file.place);
      this.#writeBack.mapped.released(file);
      if (saved.locksLost) this.#core.tenures.closed();
      const unlocked = this.#locks.releaseHandle(ino, handle);
      // `letGo` drops the data of a deleted file. The next holder of the lock needs it.
      if (state.unnamed && state.dirty) await unlocked;
      await letGo({ core: this.#core, writeBack: this.#writeBack }, state);
      await unlocked;
    });
  }

  opendir(ctx: OpContext, ino: Ino, flags = 0): Promise<FileHandle> {
    return this.#run(ctx, 'opendir', ino, (ctx, ino) => opendir(ctx, ino, flags));
  }

  readdir(
    ctx: OpContext,
    ino: Ino,
    handle: FileHandle,
    cookie: number,
    limit: number,
    withAttrs: boolean,
  ): Promise<readonly DirectoryEntry[]> {
    return this.#run(ctx, 'readdir', ino, async ({ core, signal }) => {
      const { stream, usedAttr } = core.handles.directory(handle);
      const entries = await stream.read(cookie, Math.min(limit, READDIR_ENTRIES_MAX), withAttrs, signal);
      core.listings?.add(handle, stream.state);
      if (cookie === 0 && usedAttr) core.reads.note(core.meta.cached?.attr(usedAttr.ino as Ino) ?? usedAttr);
      for (const { attr } of entries) if (attr) core.kernel.lookedUp(attr.ino);
      return entries;
    });
  }

  releasedir(ino: Ino, handle: FileHandle): Promise<void> {
    return this.#stats.measure('releasedir', ino, async () => {
      this.load.operation(undefined, ino);
      this.#core.listings?.close(handle);
      const { stream, positions } = this.#core.handles.removeDirectory(handle);
      stream.close();
      this.#core.positions.close(this.#real(ino), positions);
    });
  }

  fsyncdir(ctx: OpContext, ino: Ino, handle: FileHandle): Promise<void> {
    return this.#run(ctx, 'fsyncdir', ino, async ({ core }, ino) => {
      await core.durable(ctx, ino, core.handles.directory(handle));
    });
  }

  syncfs(ctx: OpContext): Promise<void> {
    return this.#run(ctx, 'syncfs', 0 as Ino, async ({ signal }) => {
      if (!this.syncWaits) throw new FsError('ETIMEDOUT', 'the servers do not answer');
      await Promise.all([this.storeAll(signal), this.#core.reads.flush()]);
      if (this.#core.losses.takeAny(ctx)) throw new FsError('EIO', 'something was lost since the last sync');
    });
  }

  statfs(ctx: OpContext, ino = 0 as Ino): Promise<StatFs> {
    return this.#run(ctx, 'statfs', ino, statfs);
  }

  getxattr(ctx: OpContext, ino: Ino, name: Uint8Array): Promise<Uint8Array> {
    return this.#run(ctx, 'getxattr', ino, (ctx, ino) => getxattr(ctx, ino, name));
  }

  lacksXattr(ino: Ino, name: Uint8Array, caller?: Caller): boolean {
    const lacks = this.#isReady && lacksXattr(this.#core, this.#real(ino), name);
    if (lacks) this.#stats.note('getxattr', 0, 'ENODATA');
    if (lacks && caller !== undefined) this.load.operation(caller, this.#real(ino));
    return lacks;
  }

  listxattr(ctx: OpContext, ino: Ino): Promise<readonly Uint8Array[]> {
    return this.#run(ctx, 'listxattr', ino, (ctx, ino) => listxattr(ctx, ino));
  }

  setxattr(
    ctx: OpContext,
    ino: Ino,
    name: Uint8Array,
    value: Uint8Array,
    options: SetXattrOptions,
  ): Promise<void> {
    return this.#run(ctx, 'setxattr', ino, (ctx, ino) => setxattr(ctx, ino, name, value, options));
  }

  removexattr(ctx: OpContext, ino: Ino, name: Uint8Array, ifVersion?: number): Promise<void> {
    return this.#run(ctx, 'removexattr', ino, (ctx, ino) => removexattr(ctx, ino, name, ifVersion));
  }

  mayKeepNames(directory: Ino): boolean {
    return this.#core.meta.mayKeepNames(this.#real(directory));
  }

  isExclusive(ino: Ino): boolean {
    return this.#core.meta.isExclusive?.(this.#real(ino)) === true;
  }

  isLeased({ parent, name }: Entry, attr: Attr | null): boolean {
    const leased = this.#core.meta.lastingLookup?.(this.#real(parent), name);
    return attr === null ? leased === null : leased?.ino === attr.ino && leased.version === attr.version;
  }

  isWatched({ ino, version }: Attr): boolean {
    return this.#core.meta.watches(ino as Ino, version);
  }

  onInvalidate(listener: InvalidationListener, invalidated?: () => Promise<void>): void {
    this.#core.kernel.onInvalidate(listener, invalidated);
  }

  useKernel(control: KernelControl): void {
    this.#core.kernel.control = control;
  }

  /** See store-all.ts. Unlike `syncfs`, it leaves losses to the caller. */
  storeAll(signal?: AbortSignal): Promise<void> {
    return storeAll({ core: this.#core, writeBack: this.#writeBack }, signal);
  }

  /** Whether a named file has writes that are not committed, not even ahead of the cluster. */
  get hasDirtyFiles(): boolean {
    return this.#core.inodes.dirty().some((state) => !state.unnamed);
  }

  /** The committed attributes of all files with writes that are not committed. */
  get dirtyFiles(): Attr[] {
    return this.#core.inodes.dirty().map(({ attr }) => attr);
  }

  get lossCounts(): LossCounts {
    return this.#core.losses.counts;
  }

  /** Flushes everything once, and waits until no compaction runs. */
  async quiesce(): Promise<void> {
    await this.#writeBack.flushAll();
    await this.#compactor.idle();
  }

  /**
   * Flushes everything. If nothing is stored for the close timeout, gives up and logs the lost
   * data.
   */
  close(): Promise<void> {
    if (this.#closing === undefined) {
      this.#locks.close();
      this.#closing = storeOrDrop({ core: this.#core, writeBack: this.#writeBack }, this.#compactor);
    }
    return this.#closing;
  }
}
