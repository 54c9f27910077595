import type { MirrorRow } from '../../gen/ringfs/v1/mirror.ts';
import type {
  Attr,
  CommitResult,
  Delegation,
  Edits,
  InoRange,
  Time,
  TouchedInode,
} from '../../gen/ringfs/v1/namespace.ts';
import type { Quota, Usage } from '../../gen/ringfs/v1/usage.ts';

/**
 * The contract of the namespace state machine, which is pure and synchronous.
 *
 * 1. The driver loads the rows that a command will probably read (`prefetchKeys`).
 * 2. It applies the command (`applyCommand`).
 * 3. Other rows are read while the command runs. If that takes too long, the command ends with
 *    RowNotLoaded. The driver loads that row and repeats step 2.
 * 4. It writes the rows of a batch of commands to the store in one atomic batch.
 */

/** The row is not loaded. The driver loads it and applies the command again from the start. */
export class RowNotLoaded extends Error {
  override readonly name = 'RowNotLoaded';
  readonly keys: readonly Uint8Array[];
  constructor(keys: readonly Uint8Array[]) {
    // It is an expected outcome, and a stack trace would cost more than the command.
    const frames = Error.stackTraceLimit;
    Error.stackTraceLimit = 0;
    super('row not loaded');
    Error.stackTraceLimit = frames;
    this.keys = keys;
  }
}

/** Encodes and decodes the message of a row. */
export interface RowCodec<T> {
  encode(value: T): Uint8Array;
  decode(bytes: Uint8Array): T;
}

/** Rows by key. A command reads the writes of earlier commands of the same batch. */
export interface Rows {
  /** Throws RowNotLoaded. The value must not be changed in place. */
  get(key: Uint8Array): Uint8Array | undefined;
  put(key: Uint8Array, value: Uint8Array): void;
  del(key: Uint8Array): void;
  /**
   * `get`, decoded. The message is shared and must not be changed in place. Each key must always be
   * used with the same codec.
   */
  read<T extends object>(key: Uint8Array, codec: RowCodec<T>): T | undefined;
  /** `put` of a message, which must not be changed afterwards. It may be encoded much later. */
  write<T extends object>(key: Uint8Array, codec: RowCodec<T>, value: T): void;
  /**
   * Throws RowNotLoaded with all keys that are not loaded. This takes one round trip instead of one
   * for each key.
   */
  require(keys: readonly Uint8Array[]): void;
  /**
   * Declares that the store has no such row, so that it is not looked up. A row that is already
   * known keeps its value.
   */
  knownAbsent(key: Uint8Array): void;
  /** False for the cached rows of a client, which have no reference counts of blocks. */
  readonly countsReferences?: boolean;
  /** Present while snapshots exist. */
  readonly past?: BlockHolds;
  /** Opens a savepoint. They nest. */
  begin(): void;
  /** Keeps the writes since the last `begin`. */
  commit(): void;
  /** Undoes the writes since the last `begin`. */
  rollback(): void;
}

/** The rows of a replica. */
export interface StoredRows extends Rows {
  /** `write` of a row that does not exist. It is cheaper if rows of its table are seldom read. */
  insert<T extends object>(key: Uint8Array, codec: RowCodec<T>, value: T): void;
}

export interface BlockHolds {
  /**
   * The file gives up a reference to a block, which has had references since `born`. Returns true
   * if that makes a new hold, which the caller must count.
   */
  hold(ino: number, id: Uint8Array, born: number): boolean;
}

/** One write of a batch, as ports/kv-store.ts has it. */
export type RowWrite =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array };

export type Row = readonly [key: Uint8Array, value: Uint8Array];

/** The reading half of ports/kv-store.ts, which this layer must not import. */
export interface RowSource {
  get(key: Uint8Array): Promise<Uint8Array | undefined>;
  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]>;
  scan(range: {
    readonly gte: Uint8Array;
    readonly lt: Uint8Array;
    readonly limit?: number;
    readonly reverse?: boolean;
  }): AsyncIterableIterator<Row>;
  /** The row, if it happens to be in memory as a message. It must not be changed. */
  decoded?<T extends object>(key: Uint8Array, codec: RowCodec<T>): T | undefined;
}

/** The delegations and inode numbers that one command gave to a session. */
export interface Granted {
  readonly session: number;
  /** Of directories. */
  readonly delegations: readonly Delegation[];
  readonly files: readonly Delegation[];
  /** Newly reserved inode numbers. Undefined if the session has enough left. */
  readonly inos: InoRange | undefined;
}

/**
 * A waiting lock request that was granted. The leader notifies its client. A client that is not
 * connected asks after it reconnects.
 */
export interface LockGrant {
  readonly session: number;
  readonly ino: number;
  readonly ticket: number;
}

export type ChangedInode = TouchedInode & { readonly attr: Attr };

/** What a commit or a batch did to the tree. See change-set.ts. */
export interface ChangeSet {
  /** Each changed inode once, in the order of the first changes. Each edit changes an inode too. */
  readonly inodes: readonly ChangedInode[];
  /** The same inodes before the changes. Undefined for a new one. */
  readonly before: readonly (Attr | undefined)[];
  readonly edits: Edits;
}

/** The result of applying one command. */
export interface NotedRead {
  readonly attr: Attr;
  readonly time: Time;
}

export interface ApplyOutcome {
  /**
   * The answer to a Commit or a Batch. Other commands have an `ok` without results, or a rejection.
   */
  readonly result: CommitResult;
  /**
   * OpenSession: the id of the session. ReapOrphans: the number of inodes that are left.
   * CondemnBlocks, MarkBlocks and DropBlocks: the number of blocks changed.
   */
  readonly value: number;
  /** The session whose commit or batch this was. 0 for other commands. */
  readonly session: number;
  /**
   * True: the command had taken effect before. Nothing changed, and the result is the earlier
   * answer.
   */
  readonly duplicate: boolean;
  /** Waiting lock requests that the command granted. */
  readonly grants?: readonly LockGrant[];
  /** Commit and Batch, if they took effect with this command. */
  readonly changes?: ChangeSet;
  /** Delegate, and a Commit that delegates its files: what the session received. */
  readonly granted?: Granted;
  /** ReapOrphans: the inodes that were deleted. */
  readonly reaped?: readonly number[];
  /** Repack: the files that refer to the new pack. */
  readonly repacked?: readonly number[];
  /** Directories and files whose delegations the command ended. */
  readonly givenBack?: readonly number[];
  /** NoteReads: those that have moved an access time, with the inode as the command found it. */
  readonly reads?: readonly NotedRead[];
  /** RaiseLevel, if it took effect: the new level. */
  readonly levelRaised?: number;
  /** The length of the queue of usage, if the command may have changed it. */
  readonly usageQueued?: number;
  /** RollUp: the sums of the wanted directories. */
  readonly usages?: readonly Usage[];
  /** The quotas that were set. One without limits was removed, perhaps with its directory. */
  readonly quotas?: readonly Quota[];
  /** ChangeMirror, if it took effect: the new row. */
  readonly mirror?: MirrorRow;
}
