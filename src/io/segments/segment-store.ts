import { assert } from '../../base/assert.ts';
import { Semaphore } from '../../base/async.ts';
import type { BlockId } from '../../base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX, SEGMENT_SIZE_BYTES_MAX } from '../../base/limits.ts';
import type { Random } from '../../base/random.ts';
import { NO_WORKERS } from '../../content/block-coding.ts';
import { storedBlock } from '../../content/compressed-block.ts';
import type { DiskCursor } from '../../gen/ringfs/v1/block.ts';
import {
  type BlockEntry,
  type BlockPlace,
  type BlockStore,
  BlockStoreError,
  type BlockStoreStats,
  type DeleteOutcome,
  type DiskPage,
  type HashedBlock,
  type LeafRange,
  type Leaves,
  type StoredBlock,
  type StoredContent,
  type StoreFiles,
  type StoreInspection,
} from '../../ports/block-store.ts';
import type { BlockWorkers } from '../../ports/block-workers.ts';
import { ClientWaits } from '../../ports/client-waits.ts';
import type { Timers } from '../../ports/clock.ts';
import type { KvStore } from '../../ports/kv-store.ts';
import type { Logger } from '../../ports/logger.ts';
import { BlockIndex, type IndexEntry } from './block-index.ts';
import { type Change, Committer } from './committer.ts';
import { Compaction } from './compaction.ts';
import { DeadSegments } from './dead-segments.ts';
import { DiskOrder } from './disk-order.ts';
import { DiskSpace, type DiskSpaceOptions } from './disk-space.ts';
import { DIRECT_BYTES_MIN } from './file-writes.ts';
import type { SegmentFiles } from './files.ts';
import { RECORD_DELETE, RECORD_PUT, RECORD_TOUCH, recordSize, STORE_ID_BYTES } from './format.ts';
import { Inspection } from './inspection.ts';
import { type RecoveredStore, type RecoveryControl, type RecoveryOptions, recoverStore } from './recovery.ts';
import { Relocation } from './relocation.ts';
import { openCached, type PlacedBlock, readBlock, readLeaves, SegmentReaders } from './segment-readers.ts';
import { SegmentUsage } from './segment-usage.ts';
import { SegmentWriter } from './segment-writer.ts';
import { storeError } from './store-error.ts';
import { StoreGate } from './store-gate.ts';

export interface SegmentStoreComponents extends RecoveryControl {
  readonly files: SegmentFiles;
  /** Holds the index and nothing else. The store closes it. */
  readonly kv: KvStore;
  /** Called when a row of the index differs from what was written. */
  readonly onIndexDamaged?: (reason: string) => Promise<void>;
  /** Compaction gives way to these clients. Default: there are none. */
  readonly waits?: ClientWaits;
  /** Hashes the blocks that compaction moves. Default: the calling thread, at once. */
  readonly workers?: BlockWorkers;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}

export interface SegmentStoreOptions extends RecoveryOptions, Omit<DiskSpaceOptions, 'headroomBytes'> {
  /** Default: a small part of the capacity, because compaction needs free space for one segment. */
  readonly segmentSizeBytesMax?: number;
  /** Whether the cluster's level allows padding. Default: it does not. */
  readonly padsRecords?: () => boolean;
  /** See `SegmentWriterOptions`. Default: the size from which a write bypasses the page cache. */
  readonly largeRecordBytesMin?: number;
}

/** Bytes that are written between two checkpoints. A start reads and hashes about as much. */
const CHECKPOINT_INTERVAL_BYTES = 64 * 1024 * 1024;
/** Part of the capacity that stays free for compaction. */
const HEADROOM_PART = 1 / 16;
const SEGMENT_SIZE_BYTES_MIN = 8 * 1024 * 1024;
/** A read gives up after the block has moved this many times. */
const READ_ATTEMPTS_MAX = 8;
const COUNTING_PAUSE_MS = 2;

/** Opens the store, after a recovery (recovery.ts). Throws BlockStoreError, `signal.reason`. */
export async function openSegmentStore(
  components: SegmentStoreComponents,
  options: SegmentStoreOptions,
): Promise<BlockStore> {
  const { files, kv, logger, timers, signal } = components;
  const index = new BlockIndex({ kv, onDamaged: components.onIndexDamaged });
  const fail = (error: unknown): never => {
    signal?.throwIfAborted();
    throw storeError(error);
  };
  const recovered = await recoverStore({ ...components, index }, options).catch(fail);
  const { totalBytes } = await files.space().catch(fail);
  const roomBytes = Math.min(totalBytes, options.capacityBytes ?? totalBytes) * HEADROOM_PART;
  const segmentSizeBytesMax =
    options.segmentSizeBytesMax ??
    Math.max(SEGMENT_SIZE_BYTES_MIN, Math.min(SEGMENT_SIZE_BYTES_MAX, Math.floor(roomBytes)));
  const storeId = recovered.storeId ?? components.random.bytes(STORE_ID_BYTES);
  const { clusterId, nodeId, padsRecords = () => false, largeRecordBytesMin = DIRECT_BYTES_MIN } = options;
  const { lastSegment } = recovered;
  const writer = new SegmentWriter(
    { files, logger },
    { storeId, clusterId, nodeId, segmentSizeBytesMax, lastSegment, padsRecords, largeRecordBytesMin },
    recovered,
  );
  const space = new DiskSpace(
    { files, clock: timers, fileBytes: () => writer.fileBytes },
    { ...options, headroomBytes: Math.min(segmentSizeBytesMax, Math.floor(roomBytes)) },
  );
  const store = new SegmentStore(
    { ...components, index, writer, space },
    { storeId, segmentSizeBytesMax },
    recovered,
  );
  try {
    if (recovered.tail !== undefined) await writer.resume(recovered.tail);
    await store.start();
  } catch (error) {
    await writer.close().catch(() => {});
    throw storeError(error);
  }
  logger.info({ blocks: recovered.blocks, storedBytes: recovered.storedBytes }, 'block store is open');
  return store;
}

interface Parts extends SegmentStoreComponents {
  readonly index: BlockIndex;
  readonly writer: SegmentWriter;
  readonly space: DiskSpace;
}

/**
 * Stores blocks in append-only segment files, with an index beside them. A put is one writev at its
 * own offset. All puts that wait at the same time share one fdatasync and one write to the index.
 */
class SegmentStore implements BlockStore {
  readonly #components: Parts;
  readonly #index: BlockIndex;
  readonly #writer: SegmentWriter;
  readonly #readers: SegmentReaders;
  readonly #space: DiskSpace;
  readonly #usage = new SegmentUsage();
  readonly #dead: DeadSegments;
  readonly #compaction: Compaction;
  readonly #diskOrder: DiskOrder;
  readonly #inspection: Inspection;
  #unread: boolean;
  readonly #inspecting = new Semaphore(1);
  readonly #storeId: Uint8Array;
  readonly files: StoreFiles;
  /** Blocks whose delete failed. They are in the index, but the disk may have the delete record. */
  readonly #uncertain = new Set<BlockId>();
  readonly #committer: Committer;
  #checkpointing: Promise<number> | undefined;
  #counting: Promise<void> | undefined;
  #blocks: number;
  #storedBytes: number;
  /** Bytes of the records since the last checkpoint. Files that are deleted do not lower it. */
  #uncheckpointedBytes = 0;
  readonly #closing = new AbortController();
  readonly #gate = new StoreGate(this.#closing.signal);

  constructor(
    components: Parts,
    options: { readonly storeId: Uint8Array; readonly segmentSizeBytesMax: number },
    recovered: Pick<RecoveredStore, 'blocks' | 'storedBytes' | 'unread' | 'damaged'>,
  ) {
    this.#components = components;
    this.#index = components.index;
    this.#writer = components.writer;
    this.#space = components.space;
    const { files, timers, logger, writer, space, index, waits = new ClientWaits(timers) } = components;
    this.#readers = new SegmentReaders((segment) => openCached(files, segment));
    this.#storeId = options.storeId;
    this.files = { directory: files.directory, storeId: options.storeId };
    this.#blocks = recovered.blocks;
    this.#storedBytes = recovered.storedBytes;
    this.#unread = recovered.unread;
    this.#committer = new Committer(
      { index: components.index, writer, logger },
      {
        onCommitted: ({ before }, after, effect) => {
          this.#blocks += effect.blocks;
          this.#storedBytes += effect.bytes;
          this.#usage.replaced(before, after);
        },
      },
    );
    const relocation = new Relocation({
      index: this.#index,
      gate: this.#gate,
      workers: components.workers ?? NO_WORKERS,
      read: (id, place) => readBlock(this.#readers, { storeId: this.#storeId, id, place }),
      append: (change, content) => this.#append(change, content),
    });
    const store = {
      move: relocation.move.bind(relocation),
      evacuate: relocation.evacuate.bind(relocation),
      space: () => space.forCompaction(),
      freePart: () => space.freePart,
      checkpoint: () => this.#checkpoint(),
      retireReaders: (segment: number) => this.#readers.retire(segment),
      damaged: (segment: number) => this.#inspection.isDamaged(segment),
    };
    const parts = {
      files,
      storeId: options.storeId,
      index,
      writer,
      usage: this.#usage,
      timers,
      logger,
      store,
    };
    this.#dead = new DeadSegments({ ...parts, damaged: store.damaged }, options.segmentSizeBytesMax);
    this.#compaction = new Compaction({ ...parts, dead: this.#dead, waits }, options);
    this.#diskOrder = new DiskOrder({
      ...parts,
      pause: () => this.#pause(),
      onListed: (segment) => this.#inspection.suspect(segment),
    });
    this.#inspection = new Inspection(parts, { storeId: options.storeId, damaged: recovered.damaged });
  }

  /** Starts compaction. It waits until the live bytes of all segments have been counted. */
  async start(): Promise<void> {
    const { logger } = this.#components;
    const { signal } = this.#closing;
    const saved = await this.#index.restoreSummary();
    if (saved !== undefined) {
      this.#usage.restore(saved);
      return this.#compaction.kick();
    }
    const { done } = await this.#usage.load(this.#index, () => this.#pause());
    this.#counting = done.then(
      () => this.#compaction.kick(),
      (error: unknown) => {
        if (!signal.aborted) {
          logger.error({ err: error }, 'the index could not be counted: nothing is compacted');
        }
      },
    );
  }

  #pause(): Promise<void> {
    return this.#components.timers.sleep(COUNTING_PAUSE_MS, this.#closing.signal);
  }

  put(block: HashedBlock | StoredBlock, uploadedAt = 0, replaces = false): Promise<{ existed: boolean }> {
    const stored = storedBlock(block);
    const { id, bytes, length } = stored;
    assert(length <= BLOCK_SIZE_BYTES_MAX, 'block is too large');
    return this.#gate.exclusive(id, async () => {
      const before = await this.#index.get(id);
      if (before !== undefined && !replaces && !this.#uncertain.has(id)) {
        await this.#raise(id, before, uploadedAt);
        return { existed: true };
      }
      const atLeast = Math.max(uploadedAt, before?.uploadedAt ?? 0);
      const size = { length, compressedLength: bytes.length < length ? bytes.length : 0 };
      await this.#takeSpace(recordSize(RECORD_PUT, size));
      await this.#append({ type: RECORD_PUT, id, ...size, uploadedAt: atLeast, before }, stored);
      this.#uncertain.delete(id);
      if (before !== undefined) this.#compaction.kick();
      return { existed: false };
    });
  }

  touch(ids: readonly BlockId[], uploadedAt: number): Promise<boolean[]> {
    const one = (id: BlockId): Promise<boolean> =>
      this.#gate.exclusive(id, async () => {
        const before = await this.#index.get(id);
        if (before === undefined || this.#uncertain.has(id)) return false;
        await this.#raise(id, before, uploadedAt);
        return true;
      });
    return Promise.all(ids.map(one));
  }

  delete(id: BlockId, before?: number): Promise<DeleteOutcome> {
    return this.#gate.exclusive(id, async () => {
      const entry = await this.#index.get(id);
      if (entry === undefined) return 'missing';
      if (before !== undefined && entry.uploadedAt >= before) return 'kept';
      this.#uncertain.add(id);
      await this.#append({ ...entry, type: RECORD_DELETE, id, uploadedAt: 0, before: entry });
      this.#uncertain.delete(id);
      this.#compaction.kick();
      return 'deleted';
    });
  }

  get(id: BlockId): Promise<StoredContent | undefined> {
    return this.#readPlace(id, (block) => readBlock(this.#readers, block));
  }

  getLeaves(id: BlockId, range: LeafRange): Promise<Leaves | undefined> {
    return this.#readPlace(id, (block) => readLeaves(this.#readers, block, range));
  }

  place(id: BlockId): Promise<BlockPlace | undefined> {
    return this.#gate.reading(() => this.#index.get(id));
  }

  #readPlace<T>(id: BlockId, read: (block: PlacedBlock) => Promise<T>): Promise<T | undefined> {
    return this.#gate.reading(async () => {
      let last: IndexEntry | undefined;
      for (let attempt = 0; ; attempt++) {
        const entry = await this.#index.get(id);
        if (entry === undefined) return undefined;
        try {
          return await read({ storeId: this.#storeId, id, place: entry });
        } catch (error) {
          // The block may have moved between the lookup in the index and the read.
          const moved = last?.segment !== entry.segment || last.offset !== entry.offset;
          if (!moved) this.#inspection.suspect(entry.segment);
          if (!moved || attempt >= READ_ATTEMPTS_MAX || !(error instanceof BlockStoreError)) throw error;
          last = entry;
        }
      }
    });
  }

  has(ids: readonly BlockId[], inFiles = false): Promise<boolean[]> {
    return this.#gate.reading(async () => {
      const entries = await (inFiles ? this.#inspection.entriesInFiles(ids) : this.#index.getMany(ids));
      return entries.map((entry, i) => entry !== undefined && !this.#uncertain.has(ids[i]!));
    });
  }

  stat(ids: readonly BlockId[]): Promise<(BlockEntry | undefined)[]> {
    return this.#gate.reading(async () => {
      const entries = await this.#index.getMany(ids);
      return entries.map((entry, i) => {
        if (entry === undefined) return undefined;
        return { id: ids[i]!, length: entry.length, uploadedAt: entry.uploadedAt };
      });
    });
  }

  list(after: BlockId | undefined, until: BlockId | undefined, limit: number): Promise<BlockEntry[]> {
    return this.#gate.reading(() => this.#index.list(after, until, limit));
  }

  digest(...call: Parameters<BlockStore['digest']>): ReturnType<BlockStore['digest']> {
    return this.#gate.reading(() => this.#index.digests.of(...call));
  }

  listInDiskOrder(cursor: DiskCursor | undefined, limit: number): Promise<DiskPage> {
    return this.#gate.reading(async () => {
      await this.#counting;
      if (!this.#usage.complete) throw new BlockStoreError('io', 'the index could not be counted');
      // Digests outlive a restart. So each pass of the scrubber renews them, in case one is wrong.
      if (cursor === undefined) this.#index.digests.forget();
      return await this.#diskOrder.page(cursor, limit);
    });
  }

  position(job: string): Promise<Uint8Array | undefined> {
    return this.#gate.reading(() => this.#index.position(job));
  }

  setPosition(job: string, position: Uint8Array): Promise<void> {
    return this.#gate.reading(() => this.#index.setPosition(job, position));
  }

  makeRoom(content: StoredContent): Promise<boolean> {
    const bytes = recordSize(RECORD_PUT, { length: content.length, compressedLength: content.bytes.length });
    return this.#gate.reading(async () => {
      for (;;) {
        const missingBytes = bytes - (await this.#space.available(bytes)) + this.#space.lacking;
        if (missingBytes <= 0) return true;
        if (missingBytes > this.#dead.reclaimableBytes || !(await this.#compaction.freeSegment())) {
          return false;
        }
      }
    });
  }

  reclaim(): Promise<void> {
    return this.#gate.reading(async () => {
      await this.#counting;
      await this.#compaction.reclaim();
      if (this.#closing.signal.aborted) throw new BlockStoreError('closed', 'block store is closed');
    });
  }

  erase(): Promise<number> {
    return this.#gate.reading(async () => {
      await this.#counting;
      return (await this.#compaction.erase()) + (await this.#components.files.quarantined()).length;
    });
  }

  inspect(limit: number): Promise<StoreInspection> {
    return this.#gate.reading(async () => {
      await this.#counting;
      const lost = await this.#inspecting.run(() => this.#inspection.run(limit));
      const unread = this.#unread;
      this.#unread = false;
      return { ...lost, unread };
    });
  }

  stats(): Promise<BlockStoreStats> {
    return this.#gate.reading(async () => {
      const quarantined = await this.#components.files.quarantined();
      const availableBytes = await this.#space.available(Number.POSITIVE_INFINITY);
      // Other programs fill the disk too, and the reports of the node are its regular measurement.
      this.#compaction.spaceMeasured();
      return {
        ...this.#counters(),
        liveBytes: this.#usage.complete ? this.#usage.liveBytes : this.#storedBytes,
        fileBytes: this.#writer.fileBytes,
        deadBytes: this.#dead.deadBytes,
        reclaimableBytes: this.#dead.reclaimableBytes,
        compaction: this.#compaction.status(),
        capacityBytes: this.#space.capacityBytes,
        availableBytes,
        diskAvailableBytes: this.#space.availableOnDisk,
        lackingBytes: this.#space.lacking,
        quarantinedSegments: quarantined.length,
        quarantinedBytes: quarantined.reduce((sum, { bytes }) => sum + bytes, 0),
      };
    });
  }

  /**
   * Until the index has been counted, these are the counters of the recovery. Failed writes can
   * make them slightly wrong.
   */
  #counters(): { blocks: number; storedBytes: number } {
    const { complete, blocks, storedBytes } = this.#usage;
    return complete ? { blocks, storedBytes } : { blocks: this.#blocks, storedBytes: this.#storedBytes };
  }

  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort();
    await this.#compaction.stop();
    await this.#counting;
    await this.#gate.changesDone();
    await this.#checkpointing;
    await this.#gate.readsDone();
    await this.#checkpoint(this.#usage.save());
    try {
      await this.#writer.close();
    } finally {
      // After an error of the disk, this process opens the store again.
      await this.#readers.close();
      await this.#components.kv.close();
    }
  }

  async #raise(id: BlockId, before: IndexEntry, uploadedAt: number): Promise<void> {
    if (uploadedAt <= before.uploadedAt) return;
    await this.#takeSpace(recordSize(RECORD_TOUCH, before));
    await this.#append({ ...before, type: RECORD_TOUCH, id, uploadedAt, before });
  }

  /** Durable and in the index when resolved. */
  async #append(change: Change, content?: StoredBlock): Promise<void> {
    try {
      await this.#committer.append(change, content);
    } catch (error) {
      this.#space.invalidate();
      throw storeError(error);
    }
    this.#uncheckpointedBytes += recordSize(change.type, change);
    if (this.#uncheckpointedBytes < CHECKPOINT_INTERVAL_BYTES) return;
    this.#checkpointing ??= this.#checkpoint().finally(() => {
      this.#checkpointing = undefined;
    });
    // Records wait only for a checkpoint that is overdue. That bounds the work of a start.
    if (this.#uncheckpointedBytes >= 2 * CHECKPOINT_INTERVAL_BYTES) await this.#checkpointing;
  }

  /**
   * Saves the position up to which the index is complete. The next start reads no record of a
   * segment before the returned one. Resolves with 0 if the position is unknown.
   */
  async #checkpoint(usage?: readonly number[]): Promise<number> {
    const { position, ...counters } = this.#writer.prefix;
    if (position === undefined) return 0;
    const bytes = this.#uncheckpointedBytes;
    try {
      await this.#index.setCheckpoint({ storeId: this.#storeId, position, counters }, usage);
      this.#uncheckpointedBytes = Math.max(0, this.#uncheckpointedBytes - bytes);
      return position.segment;
    } catch (error) {
      // The next start only has to read more records.
      this.#components.logger.warn({ err: error }, 'a checkpoint of the block index failed');
      return 0;
    }
  }

  async #takeSpace(bytes: number): Promise<void> {
    if ((await this.#space.available(bytes)) < bytes) {
      this.#compaction.kick();
      throw new BlockStoreError('no-space', 'block store is full');
    }
  }
}
