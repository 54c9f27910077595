import { defined } from '../../../src/base/assert.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { BLOCK_LEAF_BYTES } from '../../../src/base/limits.ts';
import { decompressed, storedBlock } from '../../../src/content/compressed-block.ts';
import { isInIdRange } from '../../../src/content/id-ranges.ts';
import { digestOf } from '../../../src/content/range-digests.ts';
import type { DiskCursor, RangeDigest } from '../../../src/gen/ringfs/v1/block.ts';
import type { IdRange, StoredBlock } from '../../../src/ports/block-store.ts';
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
  type StoredContent,
  type StoreFiles,
  type StoreInspection,
} from '../../../src/ports/block-store.ts';
import type { StoreFilesReader } from '../../../src/ports/store-files.ts';

/**
 * A block store in memory. A test can inject faults. The places of its blocks are numbers, and
 * `reader` stands for its files.
 */
export class MemoryBlockStore implements BlockStore {
  readonly blocks = new Map<BlockId, Uint8Array>();
  readonly uploadedAt = new Map<BlockId, number>();
  readonly #leafHashes = new Map<BlockId, Uint8Array>();
  readonly #compressed = new Map<BlockId, Uint8Array>();
  readonly files: StoreFiles;
  readonly #places = new Map<BlockId, number>();
  readonly #positions = new Map<string, Uint8Array>();
  #placed = 0;
  capacityBytes = 1024 * 1024 * 1024;
  /** Test hook: every put awaits it before it stores. */
  beforePut: ((id: BlockId) => Promise<void>) | undefined;
  #closed = false;

  constructor(name = 'memory') {
    this.files = { directory: name, storeId: Uint8Array.of(1) };
  }

  async put(
    block: HashedBlock | StoredBlock,
    uploadedAt = 0,
    replaces = false,
  ): Promise<{ existed: boolean }> {
    this.#assertOpen();
    await this.beforePut?.(block.id);
    const { id, leafHashes, bytes, length } = storedBlock(block);
    const compressed = bytes.length < length ? bytes : undefined;
    const data = 'data' in block ? block.data : defined(decompressed(block), 'the content of a good block');
    if (this.blocks.has(id) && !replaces) {
      this.#raise(id, uploadedAt);
      return { existed: true };
    }
    if (this.#storedBytes() + data.length > this.capacityBytes) {
      throw new BlockStoreError('no-space', 'memory block store is full');
    }
    this.blocks.set(id, new Uint8Array(data));
    this.move(id);
    this.uploadedAt.set(id, Math.max(uploadedAt, this.uploadedAt.get(id) ?? 0));
    this.#compressed.delete(id);
    this.#leafHashes.set(id, new Uint8Array(leafHashes));
    if (compressed !== undefined) this.#compressed.set(id, new Uint8Array(compressed));
    return { existed: false };
  }

  async touch(ids: readonly BlockId[], uploadedAt: number): Promise<boolean[]> {
    this.#assertOpen();
    for (const id of ids) if (this.blocks.has(id)) this.#raise(id, uploadedAt);
    return ids.map((id) => this.blocks.has(id));
  }

  async get(id: BlockId): Promise<StoredContent | undefined> {
    this.#assertOpen();
    const data = this.blocks.get(id);
    return data && { bytes: this.#compressed.get(id) ?? data, length: data.length };
  }

  async getLeaves(id: BlockId, { first, count, withHashes }: LeafRange): Promise<Leaves | undefined> {
    this.#assertOpen();
    const data = this.blocks.get(id);
    if (data === undefined) return undefined;
    const leafHashes = withHashes ? this.#leafHashes.get(id)! : new Uint8Array(0);
    const from = first * BLOCK_LEAF_BYTES;
    return { length: data.length, leafHashes, data: data.subarray(from, from + count * BLOCK_LEAF_BYTES) };
  }

  async place(id: BlockId): Promise<BlockPlace | undefined> {
    this.#assertOpen();
    const length = this.blocks.get(id)?.length;
    if (length === undefined) return undefined;
    const compressedLength = this.#compressed.get(id)?.length ?? 0;
    return { segment: 1, offset: this.#places.get(id)!, length, compressedLength };
  }

  /** Compaction gives the block another place. */
  move(id: BlockId): void {
    this.#places.set(id, this.#placed++);
  }

  reader(): StoreFilesReader {
    const check = (id: BlockId, { offset }: BlockPlace): void => {
      if (!this.blocks.has(id) || this.#places.get(id) !== offset) {
        throw new BlockStoreError('corrupt', `block ${id} is not there`);
      }
    };
    return {
      get: async (id, place) => {
        check(id, place);
        return (await this.get(id))!;
      },
      getLeaves: async (id, place, range) => {
        check(id, place);
        return (await this.getLeaves(id, range))!;
      },
      close: async () => {},
    };
  }

  async has(ids: readonly BlockId[]): Promise<boolean[]> {
    this.#assertOpen();
    return ids.map((id) => this.blocks.has(id));
  }

  async stat(ids: readonly BlockId[]): Promise<(BlockEntry | undefined)[]> {
    this.#assertOpen();
    return ids.map((id) => (this.blocks.has(id) ? this.#entry(id) : undefined));
  }

  async delete(id: BlockId, before = Number.POSITIVE_INFINITY): Promise<DeleteOutcome> {
    this.#assertOpen();
    if (!this.blocks.has(id)) return 'missing';
    if ((this.uploadedAt.get(id) ?? 0) >= before) return 'kept';
    this.blocks.delete(id);
    this.#compressed.delete(id);
    this.uploadedAt.delete(id);
    return 'deleted';
  }

  async reclaim(): Promise<void> {
    this.#assertOpen();
  }

  async list(after: BlockId | undefined, until: BlockId | undefined, limit: number): Promise<BlockEntry[]> {
    this.#assertOpen();
    return [...this.blocks.keys()]
      .filter((id) => (after === undefined || id > after) && (until === undefined || id <= until))
      .sort()
      .slice(0, limit)
      .map((id) => this.#entry(id));
  }

  async digest(range: IdRange): Promise<RangeDigest> {
    this.#assertOpen();
    return digestOf(
      [...this.blocks.keys()].filter((id) => isInIdRange(range, id)).map((id) => this.#entry(id)),
    );
  }

  /** The place of a block stands for its segment. */
  async listInDiskOrder(cursor: DiskCursor | undefined, limit: number): Promise<DiskPage> {
    this.#assertOpen();
    const at = cursor ?? { segment: 0, offset: 0, found: 0, lastSegment: this.#placed - 1 };
    const page = [...this.blocks.keys()]
      .map((id) => ({ ...this.#entry(id), place: this.#places.get(id) ?? 0 }))
      .filter(({ place }) => place >= at.segment && place <= at.lastSegment)
      .sort((a, b) => a.place - b.place)
      .slice(0, limit);
    return {
      blocks: page.map(({ id, length }) => ({ id, length })),
      next: page.length < limit ? undefined : { ...at, segment: page.at(-1)!.place + 1 },
    };
  }

  async position(job: string): Promise<Uint8Array | undefined> {
    this.#assertOpen();
    return this.#positions.get(job);
  }

  async setPosition(job: string, position: Uint8Array): Promise<void> {
    this.#assertOpen();
    this.#positions.set(job, position);
  }

  async stats(): Promise<BlockStoreStats> {
    this.#assertOpen();
    const storedBytes = this.#storedBytes();
    return {
      blocks: this.blocks.size,
      storedBytes,
      liveBytes: storedBytes,
      fileBytes: storedBytes,
      deadBytes: 0,
      capacityBytes: this.capacityBytes,
      availableBytes: Math.max(0, this.capacityBytes - storedBytes),
      quarantinedSegments: 0,
      quarantinedBytes: 0,
    };
  }

  /** Blocks that `inspect` reports as lost. */
  lost: BlockId[] = [];

  async inspect(): Promise<StoreInspection> {
    this.#assertOpen();
    return { lost: this.lost.splice(0), more: false, unread: false };
  }

  async close(): Promise<void> {
    this.#closed = true;
  }

  /** Flips a bit of a stored copy. */
  corrupt(id: BlockId, offset = 0): void {
    this.#compressed.delete(id);
    const data = this.blocks.get(id)!.slice();
    data[offset]! ^= 1;
    this.blocks.set(id, data);
  }

  #entry(id: BlockId): BlockEntry {
    return { id, length: this.blocks.get(id)!.length, uploadedAt: this.uploadedAt.get(id) ?? 0 };
  }

  #raise(id: BlockId, uploadedAt: number): void {
    this.uploadedAt.set(id, Math.max(this.uploadedAt.get(id) ?? 0, uploadedAt));
  }

  #storedBytes(): number {
    let sum = 0;
    for (const data of this.blocks.values()) sum += data.length;
    return sum;
  }

  #assertOpen(): void {
    if (this.#closed) throw new BlockStoreError('closed', 'block store is closed');
  }
}
