import { assert } from '../../base/assert.ts';
import { FsError } from '../../base/errno.ts';
import { groupBy } from '../../base/get-or-insert.ts';
import type { Ino } from '../../base/ids.ts';
import { INLINE_BYTES_MAX } from '../../base/limits.ts';
import { permits, W_OK } from '../../core/access/permission.ts';
import { knownLevel, LEVEL } from '../../core/namespace/level.ts';
import { extentsSentBy, inodeUsedBy } from '../../core/namespace/operations.ts';
import { usersOf } from '../../core/rules/permissions/key-rights.ts';
import type { Attr, CommitOk, Extent, Op } from '../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../ports/clock.ts';
import type { OpContext } from '../../ports/file-system.ts';
import type { Logger } from '../../ports/logger.ts';
import type { CommitOptions, MetaService } from '../../ports/meta-service.ts';
import { atomically, type IntentLog } from '../state/intent-log.ts';
import { BlocksAhead } from './blocks-ahead.ts';
import type { VfsComponents } from './components.ts';
import { PositionTable } from './directory-positions.ts';
import { DirtyBudget } from './dirty-budget.ts';
import { settleDoubt } from './doubtful-commit.ts';
import { FileReadAhead } from './file-read-ahead.ts';
import { HandleTable, staleError } from './handle-table.ts';
import type { InodeState } from './inode-state.ts';
import { InodeTable } from './inode-table.ts';
import { KernelCache } from './kernel-cache.ts';
import { VFS_FREE_SPACE_MS } from './limits.ts';
import { ListingRecords } from './listing-records.ts';
import { LoadCounter } from './load/load-counter.ts';
import { Tenures } from './locks/tenures.ts';
import { Losses } from './losses.ts';
import { type OpenDirectory, OpenFile } from './open-file.ts';
import { OpeningCalls } from './opening-calls.ts';
import type { VfsOptions } from './options.ts';
import { Overdrafts } from './overdrafts.ts';
import { ReadNotes } from './read-notes.ts';
import { interruptible } from './wait.ts';
import { WindowShare } from './window-share.ts';

export type Committed = CommitOk & { readonly index: number };

export interface CommitRequest extends CommitOptions {
  /**
   * Called when the answer arrives, in the same turn of the event loop, before its attributes are
   * adopted.
   */
  readonly applied?: (ok: Committed) => void;
}

const isSecret = ({ sealed, inline, packable }: Extent): boolean =>
  sealed !== undefined || (inline.length === 0 && packable !== true);

/** Services and state that all operations of a mount share. */
export class VfsCore {
  readonly meta: MetaService;
  readonly blocks: BlocksAhead;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly options: VfsOptions;
  readonly inodes: InodeTable;
  readonly handles: HandleTable;
  readonly intents: IntentLog | undefined;
  readonly overdrafts: Overdrafts;
  readonly positions: PositionTable;
  readonly listings: ListingRecords | undefined;
  readonly tenures: Tenures;
  readonly kernel: KernelCache;
  readonly budget: DirtyBudget;
  readonly fileReadAhead: FileReadAhead;
  readonly windowShare: WindowShare;
  readonly opening: OpeningCalls;
  readonly losses: Losses;
  readonly load: LoadCounter;
  readonly reads: ReadNotes;
  /** The changes of an earlier worker are not settled yet. */
  isTakingOver = false;
  #freeSpace = { bytes: 0, untilMs: 0 };
  /** Number of metadata changes that this mount has made or learned of. */
  changeCount = 0;
  /** Gets each inode that a commit has changed, with its operations. One in use has `before`. */
  onCommitted: (ops: readonly Op[], before: Attr | undefined, after: Attr) => void = () => undefined;

  constructor(components: VfsComponents, options: VfsOptions) {
    this.meta = components.meta;
    this.blocks = new BlocksAhead(components.blocks, components.timers);
    this.timers = components.timers;
    this.opening = new OpeningCalls(components.timers);
    this.load = components.load ?? new LoadCounter(components.timers);
    this.logger = components.logger;
    this.options = options;
    const { intents } = components;
    this.intents = intents;
    this.losses = new Losses(intents);
    this.overdrafts = new Overdrafts(intents);
    this.listings = intents && new ListingRecords(intents);
    this.positions = new PositionTable(this.listings?.firstCookie);
    this.handles = new HandleTable(intents);
    this.inodes = new InodeTable(options, intents, components.blocks.buffers);
    this.tenures = new Tenures({ ...components, handles: this.handles, inodes: this.inodes });
    this.kernel = new KernelCache(
      () => this.timers.nowMs(),
      this.root,
      intents?.isInherited,
      options.kernelInodesMax,
    );
    this.budget = new DirtyBudget(options.dirtyBytesMax, this.inodes.memory, intents);
    this.fileReadAhead = new FileReadAhead({ ...components, blocks: this.blocks });
    // The other half is for the blocks that the streams are reading, and have just read.
    this.windowShare = new WindowShare(this.blocks.prefetchBytesMax / 2);
    this.reads = new ReadNotes(this);
    this.meta.onReads?.((inos) => this.kernel.accessed(inos.filter((ino) => this.#isOnlyRead(ino))));
    this.meta.setOpenInodesProbe((inos) => this.#openAmong(inos));
    this.meta.onLoss((inos, error) => atomically(intents, () => this.#lost(inos, error)));
    this.meta.onRecovery(() => atomically(intents, () => this.#recovered()));
    this.meta.onChange((changes, isUnchanged = () => false) => {
      this.changeCount++;
      if (changes) this.kernel.changed(changes, (ino) => this.inodes.isOpen(ino));
      else this.kernel.changedAll(isUnchanged, this.inodes.openInos());
    });
  }

  /** The directory that the kernel knows as ROOT_INO. Undefined: the root of the cluster. */
  get root(): Ino | undefined {
    return this.options.root ?? this.meta.root;
  }

  /** Whether `smallExtents` may be used. Without it, all encrypted content goes into blocks. */
  get storesSmallFiles(): boolean {
    return this.blocks.sealing === undefined || knownLevel(this.meta.stamp) >= LEVEL.sealedPieces;
  }

  /** Like `options.inlineBytesMax`, for the whole content of a file. */
  get smallInlineBytesMax(): number {
    if (this.blocks.sealing === undefined) return this.options.inlineBytesMax;
    return this.storesSmallFiles ? INLINE_BYTES_MAX : 0;
  }

  /** Waits for the calls that may be opening one of them. */
  async #openAmong(inos: readonly Ino[]): Promise<readonly Ino[]> {
    if (this.isTakingOver) return inos;
    const evicting = this.kernel.evict(inos.filter((ino) => !this.inodes.isOpen(ino)));
    if (evicting !== undefined) await evicting;
    const unsettled = await this.opening.settled(inos);
    return inos.filter((ino) => unsettled.has(ino) || this.#isOpen(ino));
  }

  /** Whether the file is open, and not for writing. Each write makes the kernel ask again. */
  #isOnlyRead(ino: Ino): boolean {
    const files = [...(this.inodes.get(ino)?.files ?? [])];
    return files.length > 0 && !files.some((file) => file instanceof OpenFile && file.writable);
  }

  #isOpen(ino: Ino): boolean {
    const open = this.inodes.isOpen(ino) || this.handles.directoriesByIno.has(ino);
    return open || this.kernel.inUse(ino);
  }

  /** Whether the key may have lost the right to write a file since it was opened. */
  mayLackRight({ ino, attr: known }: InodeState): boolean {
    const rights = this.options.mountRights?.();
    if (rights === undefined) return false;
    const attr = this.meta.cached?.attr(ino) ?? known;
    const users = attr.uid === rights.squash?.uid ? undefined : usersOf(rights);
    if (users === undefined || users.has(attr.uid)) return false;
    return (
      attr.hasAccessAcl ||
      !users.triedFor(attr, undefined).some((user) => permits(user, attr, undefined, W_OK))
    );
  }

  /** Drops the unflushed data of a file that no program can open again. */
  discardIfUnreachable(state: InodeState): void {
    if (!state.unnamed || state.handles > 0 || this.kernel.holds(state.ino)) return;
    this.budget.release(state.dropAll());
    this.inodes.collect(state);
  }

  /** Commits `ops`, and adopts the attributes of all inodes that the commit has changed. */
  async commit(ops: readonly Op[], request: CommitRequest = {}): Promise<Committed> {
    assert(!this.blocks.sealing || ops.flatMap(extentsSentBy).every(isSecret), 'no plain content is sent');
    const ok = await this.meta.commit(ops, request);
    request.applied?.(ok);
    this.changeCount++;
    const opsByIno = groupBy(ops, inodeUsedBy);
    for (const { attr } of ok.touched) {
      if (attr === undefined) continue;
      if (attr.nlink === 0) this.opening.removed(attr.ino);
      const state = this.inodes.get(attr.ino);
      this.tenures.committed(attr);
      this.onCommitted(opsByIno.get(attr.ino) ?? [], state?.attr, attr);
      // `applied` has taken slices out of the overlay. Only the new attributes show their bytes.
      if (state && (request.applied !== undefined || !isAmbiguous(state, attr))) state.adopt(attr);
    }
    this.kernel.committed(ok);
    return ok;
  }

  /**
   * Resolves when everything committed before is on the disks of a majority. If a change of this
   * inode was lost, throws EIO once, and once for each `directory` that was open then.
   */
  async durable(ctx: OpContext, ino: Ino, directory?: OpenDirectory): Promise<void> {
    await this.meta.durable(ctx.signal);
    const ofHandle = directory?.takeError(ctx);
    const loss = this.losses.take(ctx, ino) ?? ofHandle;
    if (loss !== undefined) throw new FsError('EIO', 'an earlier change was lost', { cause: loss });
  }

  /**
   * Whether the cluster may have had room for `bytes` within the last VFS_FREE_SPACE_MS. They then
   * count as taken. A large share of the room needs a fresh answer, since others take room too.
   */
  async takeRoom(bytes: number, signal?: AbortSignal): Promise<boolean> {
    if (bytes <= 0) return true;
    if (bytes > this.#freeSpace.bytes / 16 || this.timers.nowMs() >= this.#freeSpace.untilMs) {
      const { availableBytes, possibleBytes = availableBytes } = await this.meta.statfs(signal);
      this.#freeSpace = { bytes: possibleBytes, untilMs: this.timers.nowMs() + VFS_FREE_SPACE_MS };
    }
    if (bytes > this.#freeSpace.bytes) return false;
    this.#freeSpace.bytes -= bytes;
    return true;
  }

  /**
   * A program that has a file open relies on its content, which may have gone back. Its further
   * writes could damage the file, so they fail. So could the unflushed data of a closed file.
   */
  #recovered(): void {
    this.opening.forgetRemovals();
    for (const state of this.inodes.takeStale()) {
      const error = staleError();
      state.recordError(error);
      this.dropUnflushed(state, error);
    }
  }

  /**
   * The unflushed data has lost its lock, and must not overwrite that of the next holder. The next
   * flush stores it in a conflict copy. The data of a deleted file is dropped.
   */
  displace(state: InodeState, error: FsError): void {
    if (!state.dirty || state.saved.isDisplaced) return;
    state.recordError(error);
    if (state.unnamed) return void this.dropSilently(state);
    this.losses.dataLost();
    state.freezeAll();
    state.saved.isDisplaced = true;
  }

  /** Gives up the unflushed data of a file. The caller records `error` for its handles. */
  dropUnflushed(state: InodeState, error: FsError): number {
    // The loss is recorded before the data goes.
    this.logLoss(state, state.dirtyBytes, error);
    return this.dropSilently(state);
  }

  /** Like `dropUnflushed`, but logs no loss. Returns the number of dropped bytes. */
  dropSilently(state: InodeState): number {
    const bytes = state.dropAll();
    this.budget.release(bytes);
    this.kernel.dropPages(state.ino);
    return bytes;
  }

  #lost(inos: readonly Ino[], error: FsError): void {
    this.losses.changesLost(inos, error);
    for (const ino of inos) {
      const state = this.inodes.get(ino);
      state?.recordError(error);
      // Its version counts the lost change. The cluster may give that number to another one.
      state?.forgetVersion();
      for (const directory of this.handles.directoriesByIno.get(ino) ?? []) directory.fail(error);
    }
  }

  /** Linearizable attributes of an inode that is open here, without unflushed writes. */
  async freshAttr(state: InodeState, signal?: AbortSignal): Promise<Attr> {
    return await this.adoptFetched(state, await this.meta.getattr(state.ino, signal), signal);
  }

  /**
   * Adopts attributes that were read from the servers, and returns the newest known ones.
   *
   * While an append is being committed, the attributes may or may not include it. So this method
   * waits for the answer of the commit. Otherwise the appended bytes could count twice. If a
   * commit is in doubt, it takes the commit lock and finds out the outcome.
   */
  async adoptFetched(state: InodeState, attr: Attr, signal?: AbortSignal): Promise<Attr> {
    while (state.appending && isAmbiguous(state, attr)) await interruptible(state.appending.settled, signal);
    if (isAmbiguous(state, attr)) {
      const settling = state.commitLock.run(() => settleDoubt(this, state));
      await interruptible(
        settling.finally(() => this.inodes.collect(state)),
        signal,
      );
    }
    state.adopt(attr);
    return state.attr;
  }

  /** Attributes as this mount shows them, with its unflushed writes. */
  async view(attr: Attr, signal?: AbortSignal): Promise<Attr> {
    const state = this.inodes.get(attr.ino);
    if (!state) return attr;
    await this.adoptFetched(state, attr, signal);
    return state.view();
  }

  /** Like `view`. Undefined if `view` would wait. */
  tryView(attr: Attr): Attr | undefined {
    const state = this.inodes.get(attr.ino);
    return state && isAmbiguous(state, attr) ? undefined : this.viewNow(attr);
  }

  /**
   * Like `view`, for callers that cannot wait. While an append is being committed, the result may
   * be older than `attr`.
   */
  viewNow(attr: Attr): Attr {
    const state = this.inodes.get(attr.ino);
    if (!state) return attr;
    if (!isAmbiguous(state, attr)) state.adopt(attr);
    return state.view();
  }

  /**
   * Logs unflushed data that was dropped. Open handles report the error that is recorded on the
   * inode.
   */
  logLoss(state: InodeState, bytes: number, error: FsError | undefined): void {
    if (bytes === 0) return;
    this.losses.dataLost();
    this.logger.error({ ino: state.ino, bytes, errno: error?.code, err: error }, 'unflushed data was lost');
  }
}

/** Whether `attr` may include an append that is being committed, or a commit in doubt. */
function isAmbiguous(state: InodeState, attr: Attr): boolean {
  if (attr.version <= state.attr.version) return false;
  if (state.appending !== undefined) return attr.dataVersion !== state.appending.dataVersion;
  return attr.dataVersion !== state.attr.dataVersion && state.doubt !== undefined;
}
