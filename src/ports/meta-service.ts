import { FsError } from '../base/errno.ts';
import type { BlockId, Ino } from '../base/ids.ts';
import type { ChangesPage, ReadChanges } from '../gen/ringfs/v1/journal.ts';
import type { DirEntry, StatFsReply } from '../gen/ringfs/v1/meta.ts';
import type {
  Attr,
  Chunk,
  CommitOk,
  InodeRead,
  Op,
  Precondition,
  SetLock,
} from '../gen/ringfs/v1/namespace.ts';
import type { QuotaPlace, UsageReply } from '../gen/ringfs/v1/usage.ts';
import type { BlockService } from './block-service.ts';
import type { Instant } from './clock.ts';
import type { CreditService } from './credit.ts';
import type { CommitPurpose } from './intents.ts';
import type { PathSettings } from './path-settings.ts';

/** Another client has changed an inode, or may change it from now on. */
export interface InodeChange {
  readonly ino: Ino;
  /** Everything derived from an earlier version is stale. 0: the inode has not changed yet. */
  readonly version: number;
  /** The content has changed. */
  readonly dataChanged: boolean;
  readonly removed: boolean;
  /** Changes of this client were replayed. The versions that it has seen may never come. */
  readonly replayed?: boolean;
}

export type ChangeListener = (
  change: readonly InodeChange[] | undefined,
  isUnchanged?: (ino: Ino) => boolean,
) => void;

/**
 * A program gets the answer, so the holders first finish their releases. `query` is for F_GETLK.
 * `refusal` checks a refused lock, and does not wait for the session of a silent holder to end.
 */
export type LockPurpose = 'query' | 'refusal';

/** Events that concern this client's locks. */
export type LockEvent =
  /** The SetLock with this ticket had to wait, and now has its lock. */
  | { readonly type: 'granted'; readonly ino: number; readonly ticket: number }
  /** A `granted` event may have been lost. */
  | { readonly type: 'reconnected' }
  /** All locks of the session in this inode are lost. */
  | { readonly type: 'revoked'; readonly ino: number }
  | DisplacedLocks
  /** The session has ended, and with it all its locks and tickets. */
  | { readonly type: 'lost' };

/**
 * A conflict copy has taken over the number `ino`. The locks and tickets of the session are still
 * in the original. `owners` may have locks there that programs have given back already.
 */
export interface DisplacedLocks {
  readonly type: 'displaced';
  readonly ino: number;
  readonly original: number;
  readonly owners: readonly Pick<SetLock, 'owner' | 'flock'>[];
}

export interface FoundLock {
  readonly held: SetLock;
  readonly ownSession: boolean;
}

/** Reads that never wait. Undefined: not known. */
export interface CachedTree {
  attr(ino: number): Attr | undefined;
  /** Null: there is no such entry. */
  lookup(parent: number, name: Uint8Array): Attr | null | undefined;
}

/** The part of the tree that a client knew at one moment. */
export interface StaleTree extends CachedTree {
  layout(
    ino: number,
    first: number,
    count: number,
  ): { readonly chunks: readonly Chunk[]; readonly attr: Attr } | undefined;
}

/**
 * The metadata cluster as a client sees it. Reads are linearizable: they come from the leader, or
 * from state that the leader has leased.
 *
 * Every method throws FsError: ETIMEDOUT after the configured time without a leader, EINTR if
 * `signal` is aborted.
 *
 * A commit takes effect at most once. It is sent again under its sequence number until its outcome
 * is known. After an ETIMEDOUT, the outcome is unknown. If such a commit still takes effect, then
 * before every commit that is made after the ETIMEDOUT.
 */
export interface MetaService {
  /** The directory at which the tree of this client begins. Default: the root of the cluster. */
  readonly root?: Ino;
  /** True for a snapshot. ESTALE then means that its inodes are no longer kept. */
  readonly isPast?: boolean;
  /** Present if nothing recalls the cache. */
  dropCache?(): void;
  /** The answers of `getattr` and `lookup` that need no request. Absent without a cache. */
  readonly cached?: CachedTree;
  /**
   * The same while commits of this client are in flight. It also answers for directories in which
   * they only add or remove other names. The times, size, links and versions of such a directory
   * may lack those commits. All else is current.
   */
  readonly besideCommits?: CachedTree | undefined;
  /**
   * The answer of `getChunks` for the data version of `file`, if it needs no request. It is there
   * even while a commit of the file is in flight.
   */
  cachedChunks(file: Attr, first: number, count: number): readonly Chunk[] | undefined;
  /** Undefined if there is no such entry. Throws ENOTDIR, ESTALE. */
  lookup(parent: Ino, name: Uint8Array, signal?: AbortSignal): Promise<Attr | undefined>;
  /** Throws ESTALE if the inode is gone. */
  getattr(ino: Ino, signal?: AbortSignal): Promise<Attr>;
  /**
   * Entries with names greater than `after`, in byte order, without `.` and `..`. An entry that is
   * being changed may lack its attributes in spite of `withAttrs`.
   */
  readdir(
    ino: Ino,
    after: Uint8Array,
    limit: number,
    withAttrs: boolean,
    signal?: AbortSignal,
  ): Promise<{ entries: readonly DirEntry[]; end: boolean; attr: Attr }>;
  /**
   * The existing chunk rows in [first, first + count), and the attributes as of the same moment.
   */
  getChunks(
    ino: Ino,
    first: number,
    count: number,
    signal?: AbortSignal,
  ): Promise<{ chunks: readonly Chunk[]; attr: Attr }>;
  /**
   * The first chunk rows of these files, for read-ahead. They may be outdated, and some may be
   * missing. `bytes` is the size of a file, or at least 1 MiB of it.
   */
  firstChunks(files: readonly { readonly ino: number; readonly bytes: number }[]): Promise<Chunk[]>;
  /** Up to `count` cached files with content that follow `file` in a walk or a large directory. */
  filesAfter?(file: Attr, count: number): readonly Attr[];
  /** Index of the first existing chunk row from `first` on, or undefined. Throws ESTALE. */
  nextChunk(ino: Ino, first: number, signal?: AbortSignal): Promise<number | undefined>;
  /**
   * How many extents of all files refer to each block of a chunk. A hint, which may lack blocks.
   */
  references(ino: Ino, index: number): Promise<ReadonlyMap<BlockId, number>>;
  /** The value is shared with the cache: do not change it. Throws ENODATA. */
  getxattr(ino: Ino, name: Uint8Array, signal?: AbortSignal): Promise<Uint8Array>;
  /**
   * One attribute of up to READDIR_ENTRIES_MAX inodes, in their order. Empty if it is absent, or
   * has more than 1 KiB.
   */
  getxattrs(inos: readonly Ino[], name: Uint8Array, signal?: AbortSignal): Promise<readonly Uint8Array[]>;
  listxattr(ino: Ino, signal?: AbortSignal): Promise<readonly Uint8Array[]>;
  /** With `place`, the figures are those of its tightest quotas. */
  statfs(signal?: AbortSignal, place?: QuotaPlace): Promise<StatFsReply>;
  /** Absent if directories can have no settings. */
  readonly settings?: PathSettings;
  /** Absent if there can be no quotas. */
  readonly credit?: CreditService;
  /** A page of the changes of a path. A refusal is thrown. Absent for a snapshot. */
  readChanges?(request: ReadChanges, signal?: AbortSignal): Promise<ChangesPage>;
  /**
   * The sums of up to READDIR_ENTRIES_MAX directories, or none if the cluster does not count usage.
   * With `flush`, they have the changes that any mount has answered. Absent for a snapshot.
   */
  usage?(inos: readonly Ino[], flush: boolean, signal?: AbortSignal): Promise<UsageReply>;
  /**
   * For reads that may be stale. No row was replaced more than the configured time before this
   * call. Undefined while this client can answer better, because the leader has leased its cache,
   * and if it knows nothing that is recent enough.
   */
  stale(): StaleTree | undefined;

  /**
   * Applies `ops` atomically. Throws FsError with the errno of the op that failed, or
   * PreconditionFailed. Throws BlocksMissing if blocks that `ops` name were uploaded so early that
   * they may have been deleted: upload them again.
   */
  commit(ops: readonly Op[], options?: CommitOptions): Promise<CommitOk & { readonly index: number }>;

  /**
   * Resolves when everything that `commit` has answered is on the disks of a majority. Throws what
   * went wrong if some of it was lost.
   */
  durable(signal?: AbortSignal): Promise<void>;
  /** Names the machine in conflict copies. */
  readonly host?: string;
  /** False: the cluster decides each change. */
  readonly worksAhead?: boolean;
  /** Whether a change of this inode would probably be answered now without a round trip. */
  answersAhead(attr: Attr): boolean;
  /**
   * Bytes of `UnstoredBlocks` that this client may have in answered changes. The ring has room for
   * them. 0: a commit needs stored blocks.
   */
  readonly blockCredit?: number;
  /** The metadata is large, so small new files belong into blocks. */
  readonly sparesMetadata?: boolean;
  /** A moment ago the cluster was frozen or a standby, so commits throw EROFS. */
  readonly isReadOnly?: boolean;
  /** Moves access times, after the pending changes of their inodes. Absent in the past. */
  noteReads?(reads: InodeRead[], signal?: AbortSignal): Promise<void>;
  /** The listener learns of inodes whose access times have moved. They are still watched. */
  onReads?(listener: (inos: readonly Ino[]) => void): void;
  /** From now on, inline extents that are `packable` may be stored in shared blocks. */
  packInto(blocks: BlockService): void;
  /** Whether that would probably happen to a commit of this file that is made now. */
  packs(attr: Attr): boolean;
  /**
   * Like `cached.lookup`, but undefined unless the lease holds long enough for the kernel to keep
   * the name. Absent without a cache.
   */
  lastingLookup?(parent: Ino, name: Uint8Array): Attr | null | undefined;
  /** See FileSystem. */
  mayKeepNames(directory: Ino): boolean;
  /** See FileSystem. Absent without delegations. */
  isExclusive?(ino: Ino): boolean;
  /**
   * Called when changes that `commit` had answered were lost, or have met a conflict in a replay.
   * The next commit that names one of the inodes fails with EIO.
   */
  onLoss(listener: (inos: readonly Ino[], error: FsError) => void): void;
  /**
   * Called when the cluster was restored or recovered. Any file may have gone back to an earlier
   * state, whose versions are given out again.
   */
  onRecovery(listener: () => void): void;

  /** A lock that conflicts with `wanted`. Waits while its holder may be dead. Throws EINVAL. */
  getLock(wanted: SetLock, signal?: AbortSignal, purpose?: LockPurpose): Promise<FoundLock | undefined>;
  /**
   * Another client has met a lock of this one. `finish` resolves when the locks in the inode are
   * released whose descriptors programs have closed.
   */
  setReleaser?(finish: (ino: Ino) => Promise<void>): void;
  /** Whether a SetLock that had to wait is still waiting. */
  lockWaits(ino: Ino, ticket: number, signal?: AbortSignal): Promise<boolean>;
  /** The listener is called synchronously. */
  onLocks(listener: (event: LockEvent) => void): void;

  /**
   * The highest commit index known to this client. A block uploaded with it survives all deletions
   * decided up to that index.
   */
  seenIndex(): number;
  /** The cluster as this client has last seen it. Undefined before its first hello. */
  readonly stamp?: { readonly level: number; readonly firstGuardedIno?: number | undefined } | undefined;
  /**
   * Estimate of the cluster's time. It stamps operations, so that times from different machines
   * compare.
   */
  now(): Instant;
  /**
   * The listener is called synchronously when another client has changed or may change an inode
   * that this client watches, before such a change is acknowledged. This client does not watch the
   * inode any more then. The listener gets `undefined` if everything may have changed, because the
   * lease was lost. Inodes for which `isUnchanged` is true have not changed even so.
   */
  onChange(listener: ChangeListener): void;
  /**
   * Whether `onChange` will tell the next change of this inode by another client. That begins with
   * an answer about the inode, and ends with the next call of the listener for it. With
   * `version`, no later version may be known.
   */
  watches(ino: Ino, version?: number): boolean;
  /**
   * The probe returns which of the given unlinked inodes are still open here. The cluster keeps
   * their content.
   */
  setOpenInodesProbe(probe: (inos: readonly Ino[]) => Promise<readonly Ino[]>): void;
  /** Continues the session of an inherited intent log. Throws TakeoverError. */
  takeOver?(blocks: BlockService): Takeover;

  close(): Promise<void>;
}

/** The content of the blocks of a commit, in case they are deleted before it is applied. */
export interface KeptBlocks {
  readonly bytes: number;
  contents(): readonly Uint8Array[];
  /** Puts all blocks again. Returns the new value of `uploadedAt`. Throws FsError. */
  uploadAgain(): Promise<number>;
  /**
   * The memory of the contents may be used again once `commit` has resolved. A service that needs
   * them for longer calls this before, and the returned function when it is done.
   */
  pin?(): () => void;
  /** Present if their first puts may not have ended. The commit is sent only after them. */
  readonly unstored?: UnstoredBlocks | undefined;
}

/** Blocks that have their identifiers, and may not be on the ring yet. */
export interface UnstoredBlocks {
  /** Waits for the puts under way, or repeats those that have failed. Throws FsError. */
  store(): Promise<void>;
  /** Must be called once they are stored, or will never be. Further calls do nothing. */
  release(): void;
}

/** The exclusive locks that the program of a commit has in the directory of its change. */
export interface LockGuard {
  /**
   * As the mount has last seen them. A replay gives a new file a conflict name if another client
   * has used one of these since.
   */
  readonly lockedFiles: readonly Attr[];
  /** Asked right before the commit is answered ahead, or enters a session. */
  refusal(): FsError | undefined;
}

export interface CommitOptions {
  /** The value of `seenIndex` before the first block in `ops` was put. 0 if there are no blocks. */
  readonly uploadedAt?: number;
  /** With it, `commit` may answer before the cluster has the change. */
  readonly blocks?: KeptBlocks;
  /** Read the version of a chunk right before the commit. It may count pending changes. */
  readonly preconditions?: readonly Precondition[];
  readonly signal?: AbortSignal | undefined;
  /**
   * For a commit that relies on a lock of the session. Throws EIO if the session ends before the
   * commit has taken effect.
   */
  readonly sameSession?: boolean;
  readonly guard?: LockGuard | undefined;
  /** The caller waits for `durable` next, so an answer ahead of the cluster saves it no time. */
  readonly synced?: boolean | undefined;
  /** While it returns true, the leader may refuse the commit, so no answer goes ahead of it. */
  readonly mayBeRefused?: (() => boolean) | undefined;
  /** Credit was spent for all that the commit adds. Otherwise it may throw EDQUOT. */
  readonly credited?: boolean;
  /** Of the calling process, for the journal. */
  readonly uid?: number | undefined;
  /** As in `Caller`. A client that works ahead has none. */
  readonly login?: string | undefined;
  /** Called before `commit` throws, if the commit may have taken effect, or still may. */
  readonly onDoubt?: (outcome: LateOutcome) => void;
  /** For the intent log. */
  readonly purpose?: CommitPurpose | undefined;
}

/** A commit whose outcome an earlier worker has not learned. */
export interface InheritedCommit {
  readonly purpose: CommitPurpose;
  readonly outcome: LateOutcome;
}

export interface Takeover {
  /**
   * Identifiers of the recorded writes that belong to pending changes. The others are unflushed.
   */
  readonly keptWrites: ReadonlySet<number>;
  readonly commits: readonly InheritedCommit[];
  /** Resolves when reads show all that the earlier worker has done. It waits for no blocks. */
  readonly settled: Promise<void>;
  /** Waits for `work`, but no longer than an operation waits for the servers. Throws FsError. */
  within(work: Promise<void>, signal?: AbortSignal): Promise<void>;
  /** That work has made a step, so the time since the last one does not count. */
  progress(): void;
}

/** `unknown`: the answer is lost for good, mostly because the session has ended. */
export type CommitOutcome = 'applied' | 'unapplied' | 'unknown';

/** Waits until a commit cannot take effect any more. Throws ETIMEDOUT, and may be called again. */
export type LateOutcome = () => Promise<CommitOutcome>;

/** Blocks of a commit may have been deleted and must be put again. Nothing was applied. */
export class BlocksMissing extends FsError {
  constructor(count: number) {
    super('EAGAIN', `${count} blocks of the commit have to be stored again`);
  }
}

/**
 * A precondition of a commit does not hold. Nothing was applied. `current` has the present state,
 * if the cluster was asked.
 */
export class PreconditionFailed extends Error {
  override readonly name = 'PreconditionFailed';
  readonly current: readonly Precondition[];
  constructor(current: readonly Precondition[]) {
    super('a precondition of the commit does not hold');
    this.current = current;
  }
}
