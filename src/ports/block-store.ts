import type { BlockId } from '../base/ids.ts';
import type { DiskCursor, JobStatus, RangeDigest } from '../gen/ringfs/v1/block.ts';
import type { JobPositions } from './long-job.ts';

export type BlockStoreErrorCode = 'corrupt' | 'no-space' | 'io' | 'closed';

export class BlockStoreError extends Error {
  override readonly name = 'BlockStoreError';
  readonly code: BlockStoreErrorCode;
  constructor(code: BlockStoreErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}

export type DeleteOutcome = 'deleted' | 'missing' | 'kept';

export interface BlockStoreStats {
  readonly blocks: number;
  /** Content of the present blocks. */
  readonly storedBytes: number;
  /** Bytes that these blocks take in the store's files. Compression makes them fewer. */
  readonly liveBytes: number;
  /** Size of the store's files, dead bytes included. */
  readonly fileBytes: number;
  /** Bytes in these files that belong to deleted or replaced blocks. */
  readonly deadBytes: number;
  /** The dead bytes that compaction frees before a put is refused. */
  readonly reclaimableBytes?: number;
  /** Undefined unless segments are being rewritten. */
  readonly compaction?: JobStatus | undefined;
  readonly capacityBytes: number;
  /** Room for puts now, without `reclaimableBytes`. */
  readonly availableBytes: number;
  /** Room for blocks on the disk, whatever the capacity. Undefined: the store has no disk. */
  readonly diskAvailableBytes?: number;
  /** Bytes that must be freed before `availableBytes` rises above 0. */
  readonly lackingBytes?: number;
  /** Damaged files that were set aside. The other figures do not include them. */
  readonly quarantinedSegments: number;
  readonly quarantinedBytes: number;
}

export interface StoreInspection {
  /**
   * Blocks in the index whose bytes are missing in the files. These copies are lost. The list has
   * at most `limit` entries.
   */
  readonly lost: readonly BlockId[];
  /** True if more copies may be lost. Call `inspect` again once the listed ones are repaired. */
  readonly more: boolean;
  /**
   * True if the index was rebuilt from headers alone, so that all content has to be read once.
   * Reported once.
   */
  readonly unread: boolean;
}

/** A block whose name was computed from its content (src/content). */
export interface HashedBlock {
  readonly id: BlockId;
  readonly data: Uint8Array;
  /** The SHA-256 of each leaf, one after another. Empty if there is only one leaf. */
  readonly leafHashes: Uint8Array;
  /** The compressed form (src/content), if `data` came in it. It is shorter than `data`. */
  readonly compressed?: Uint8Array | undefined;
}

/** Content as it is sent and stored. */
export interface StoredContent {
  /** Compressed if there are fewer than `length` (src/content). */
  readonly bytes: Uint8Array;
  /** Length of the content itself. */
  readonly length: number;
}

/** A block as its record has it. */
export interface StoredBlock extends StoredContent, Pick<HashedBlock, 'id' | 'leafHashes'> {}

/** Leaves of a block, see BLOCK_LEAF_BYTES. */
export interface LeafRange {
  readonly first: number;
  /** May reach past the end of the block. */
  readonly count: number;
  readonly withHashes: boolean;
}

export interface Leaves {
  /** Length of the whole block. */
  readonly length: number;
  readonly data: Uint8Array;
  /** As in HashedBlock, if asked for. Otherwise empty. */
  readonly leafHashes: Uint8Array;
}

/** The files of a store, for readers in other processes of the same machine. */
export interface StoreFiles {
  /** Absolute path. */
  readonly directory: string;
  /** Random number of the store. */
  readonly storeId: Uint8Array;
}

/** Where the record of a block lies in the files of a store. */
export interface BlockPlace {
  readonly segment: number;
  readonly offset: number;
  /** Length of the content. */
  readonly length: number;
  /** 0 if the content is not compressed. */
  readonly compressedLength: number;
}

export interface BlockEntry {
  readonly id: BlockId;
  readonly length: number;
  /** The highest commit index with which this copy was put or touched. Deletes compare it. */
  readonly uploadedAt: number;
}

/** The identifiers above `after`, up to and including `until`. An absent bound is open. */
export interface IdRange {
  readonly after?: BlockId | undefined;
  readonly until?: BlockId | undefined;
}

export interface DiskPage {
  /** May be empty before the end. */
  readonly blocks: readonly Omit<BlockEntry, 'uploadedAt'>[];
  /** Undefined at the end. */
  readonly next: DiskCursor | undefined;
}

/** The blocks on one node's disk. Changes of one block take effect one after another. */
export interface BlockStore extends JobPositions {
  /** Undefined if other processes cannot read the store. */
  readonly files: StoreFiles | undefined;
  /** Why the store refuses all changes now, with `closed`. Undefined if it takes them. */
  readonly refusal?: string | undefined;
  /**
   * Durable (fdatasync) when resolved. Idempotent. `existed`: the block was there already, and its
   * `uploadedAt` was durably raised to the given one. Throws BlockStoreError. After `no-space`, the
   * store is unchanged and can be read. With `replaces`, the block is written in any case. Its
   * former copy counts until the new one is durable, and `uploadedAt` does not fall.
   */
  put(
    block: HashedBlock | StoredBlock,
    uploadedAt?: number,
    replaces?: boolean,
  ): Promise<{ existed: boolean }>;
  /**
   * Tells which of the blocks are there, and durably raises their `uploadedAt` to at least the
   * given one.
   */
  touch(ids: readonly BlockId[], uploadedAt: number): Promise<boolean[]>;
  /**
   * Returns the stored bytes, or undefined. Checks their record and the leaf hashes, but not the
   * content. Throws BlockStoreError `corrupt`.
   */
  get(id: BlockId): Promise<StoredContent | undefined>;
  /** As `get`, for a part of the block. The record is checked only if the hashes are read. */
  getLeaves(id: BlockId, range: LeafRange): Promise<Leaves | undefined>;
  /** The place of a block in `files`. It changes when the store compacts itself. */
  place(id: BlockId): Promise<BlockPlace | undefined>;
  /** Asks only the index, unless `inFiles` is set. Then it also asks for the sizes of the files. */
  has(ids: readonly BlockId[], inFiles?: boolean): Promise<boolean[]>;
  stat(ids: readonly BlockId[]): Promise<(BlockEntry | undefined)[]>;
  /**
   * Removes a block, durably when resolved. Idempotent. With `before`, only a block with a lower
   * `uploadedAt` is removed.
   *
   * Deletes may use a reserve that puts may not, so they work on a full disk. After an error the
   * block may or may not be there. A put stores it again.
   */
  delete(id: BlockId, before?: number): Promise<DeleteOutcome>;
  /**
   * Blocks in the order of their identifiers, greater than `after`, up to and including `until`.
   */
  list(after: BlockId | undefined, until: BlockId | undefined, limit: number): Promise<BlockEntry[]>;
  /**
   * Sums up what `list` has in the range. It reads only the parts of the index that have changed
   * since the last call, and calls `onProgress` meanwhile.
   */
  digest(range: IdRange, onProgress?: () => void): Promise<RangeDigest>;
  /**
   * About `limit` blocks in the order in which they lie on the disk. A listing has each block that
   * stays in its place from the first page to the last, also one whose record is damaged. A cursor
   * stays valid across restarts.
   */
  listInDiskOrder(cursor: DiskCursor | undefined, limit: number): Promise<DiskPage>;
  /**
   * For a put that has failed with `no-space`. Waits until compaction has made room for its
   * content, and resolves with false if it cannot. Absent without files.
   */
  makeRoom?(content: StoredContent): Promise<boolean>;
  /**
   * Frees the space of deleted blocks where that is worth the writes. The store also does this by
   * itself, with a delay.
   */
  reclaim(): Promise<void>;
  /**
   * Leaves no deleted block in the files, whatever that costs. Returns the number of files that may
   * still have some. Absent without files.
   */
  erase?(): Promise<number>;
  /**
   * Checks a few files of the store in turn, and those whose reads have failed. Each must exist, be
   * long enough and have a readable header. The good blocks of damaged files are written again, and
   * the files are set aside. Throws BlockStoreError.
   */
  inspect(limit: number): Promise<StoreInspection>;
  stats(): Promise<BlockStoreStats>;
  close(): Promise<void>;
}
