import { toHex } from '../../../src/base/bytes.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { storedBlock } from '../../../src/content/compressed-block.ts';
import type {
  BlockEntry,
  BlockPlace,
  BlockStore,
  BlockStoreStats,
  DeleteOutcome,
  DiskPage,
  HashedBlock,
  LeafRange,
  Leaves,
  StoredBlock,
  StoredContent,
  StoreFiles,
  StoreInspection,
} from '../../../src/ports/block-store.ts';
import { MemoryBlockStore } from '../../support/blocks/memory-block-store.ts';
import { MemoryObjectStore } from '../../support/objects/memory-object-store.ts';
import type { SimProcess } from '../harness/world.ts';
import { type DiskAccess, DiskFault } from './disks/disk-fault.ts';

const CAPACITY_BYTES = 64 * 1024 * 1024;

/** The data that outlives the process. */
export class SimDisk {
  content: MemoryBlockStore;
  readonly fragments = new MemoryObjectStore();
  readonly fault = new DiskFault();
  /** Of the puts that the process has given to this disk, and that have not ended. */
  heldBytes = 0;
  stalledUntilMs = 0;
  #lostMs = Number.NEGATIVE_INFINITY;
  readonly #goneMs = new Map<BlockId, number>();
  /** Garbage deletes that the process is carrying out now. */
  #collecting = new Map<BlockId, number>();

  constructor(machine: string) {
    this.content = new MemoryBlockStore(machine);
  }

  set full(full: boolean) {
    this.content.capacityBytes = full ? 0 : CAPACITY_BYTES;
  }

  lose(nowMs: number): void {
    this.#lostMs = nowMs;
    this.fragments.objects.clear();
    this.content = new MemoryBlockStore(this.content.files.directory);
  }

  has(id: BlockId): boolean {
    return this.content.blocks.has(id);
  }

  restarted(): void {
    this.#collecting = new Map();
    this.heldBytes = 0;
  }

  /**
   * Marks blocks as garbage while `action` deletes them. Other deletes are drops of excess copies.
   */
  async collect<T>(blockIds: readonly Uint8Array[], action: () => Promise<T>): Promise<T> {
    const collecting = this.#collecting;
    const ids = blockIds.map((bytes) => toHex(bytes) as BlockId);
    for (const id of ids) collecting.set(id, (collecting.get(id) ?? 0) + 1);
    const result = await action();
    for (const id of ids) {
      const left = collecting.get(id)! - 1;
      if (left === 0) collecting.delete(id);
      else collecting.set(id, left);
    }
    return result;
  }

  isCollecting(id: BlockId): boolean {
    return this.#collecting.has(id);
  }

  /**
   * The last time at which this disk lost the block or its content, other than by a drop of an
   * excess copy.
   */
  goneAtMs(id: BlockId): number {
    return Math.max(this.#lostMs, this.#goneMs.get(id) ?? Number.NEGATIVE_INFINITY);
  }

  gone(id: BlockId, nowMs: number): void {
    this.#goneMs.set(id, nowMs);
  }
}

/** `beganMs`: when the node began the delete of this excess copy. */
type OnDrop = (entry: BlockEntry, beganMs: number) => void;

/**
 * The disk as seen by one life of a process. Calls that are unfinished when the process dies have
 * no effect.
 */
export class DiskStore implements BlockStore {
  readonly files: StoreFiles;
  readonly #process: SimProcess;
  readonly #disk: SimDisk;
  readonly #content: MemoryBlockStore;
  readonly #waitMs: () => number;
  readonly #onDrop: OnDrop;
  readonly mount: number;

  constructor(
    process: SimProcess,
    disk: SimDisk,
    { waitMs, onDrop }: { readonly waitMs: () => number; readonly onDrop: OnDrop },
  ) {
    this.#process = process;
    this.#disk = disk;
    this.#content = disk.content;
    this.files = disk.content.files;
    this.#waitMs = waitMs;
    this.#onDrop = onDrop;
    this.mount = disk.fault.mount;
  }

  async put(
    block: HashedBlock | StoredBlock,
    uploadedAt?: number,
    replaces?: boolean,
  ): Promise<{ existed: boolean }> {
    this.#disk.heldBytes += storedBlock(block).length;
    try {
      await this.#wait('write');
    } finally {
      this.#disk.heldBytes -= storedBlock(block).length;
    }
    return this.#content.put(block, uploadedAt, replaces);
  }

  async touch(ids: readonly BlockId[], uploadedAt: number): Promise<boolean[]> {
    await this.#wait('write');
    return this.#content.touch(ids, uploadedAt);
  }

  async get(id: BlockId): Promise<StoredContent | undefined> {
    await this.#wait();
    return this.#content.get(id);
  }

  async getLeaves(id: BlockId, range: LeafRange): Promise<Leaves | undefined> {
    await this.#wait();
    return this.#content.getLeaves(id, range);
  }

  async place(id: BlockId): Promise<BlockPlace | undefined> {
    await this.#wait();
    return await this.#content.place(id);
  }

  has(ids: readonly BlockId[]): Promise<boolean[]> {
    return this.#content.has(ids);
  }

  stat(ids: readonly BlockId[]): Promise<(BlockEntry | undefined)[]> {
    return this.#content.stat(ids);
  }

  async delete(id: BlockId, before?: number): Promise<DeleteOutcome> {
    const beganMs = this.#process.world.nowMs;
    await this.#wait('write');
    const [entry] = await this.#content.stat([id]);
    const outcome = await this.#content.delete(id, before);
    if (outcome !== 'deleted') return outcome;
    const isExcess = before !== undefined && !this.#disk.isCollecting(id);
    if (isExcess) this.#onDrop(entry!, beganMs);
    else this.#disk.gone(id, this.#process.world.nowMs);
    return outcome;
  }

  list(after: BlockId | undefined, until: BlockId | undefined, limit: number): Promise<BlockEntry[]> {
    return this.#content.list(after, until, limit);
  }

  digest(...[range]: Parameters<BlockStore['digest']>): ReturnType<BlockStore['digest']> {
    return this.#content.digest(range);
  }

  listInDiskOrder(...call: Parameters<BlockStore['listInDiskOrder']>): Promise<DiskPage> {
    return this.#content.listInDiskOrder(...call);
  }

  position(job: string): Promise<Uint8Array | undefined> {
    return this.#content.position(job);
  }

  setPosition(job: string, position: Uint8Array): Promise<void> {
    return this.#content.setPosition(job, position);
  }

  reclaim(): Promise<void> {
    return this.#content.reclaim();
  }

  inspect(): Promise<StoreInspection> {
    return this.#content.inspect();
  }

  stats(): Promise<BlockStoreStats> {
    return this.#content.stats();
  }

  async close(): Promise<void> {}

  async #wait(access: DiskAccess = 'read'): Promise<void> {
    const stallMs = Math.max(0, this.#disk.stalledUntilMs - this.#process.world.nowMs);
    await this.#process.sleep(stallMs + this.#waitMs());
    const { fault } = this.#disk;
    if (fault.kind !== undefined || fault.mount !== this.mount) {
      await fault.pass(this.#process, access, this.mount);
    }
  }
}
