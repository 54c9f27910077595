import { type Buffers, NO_POOL } from '../../base/buffer-pool.ts';
import { KIB } from '../../base/limits.ts';
import { LruMap } from '../../base/lru-map.ts';
import { Pins } from '../../base/pins.ts';
import type { BlockName } from '../../ports/block-service.ts';
import { PartialBlock } from './partial-block.ts';

/**
 * The cache keeps one block for so many bytes of its size. The objects of a block take about 400
 * bytes, and with encryption each synced line is a block.
 */
const BYTES_PER_BLOCK = 2 * KIB;
/** Any cache may keep so many. */
const BLOCKS_MIN = 1024;

type Entry = Uint8Array | PartialBlock;

const bytesOf = (entry: Entry): number => (entry instanceof PartialBlock ? entry.bytes : entry.length);

/** LRU cache of blocks, and of parts of them, whose hashes were checked. It holds each. */
export class BlockCache {
  readonly #blocks = new LruMap<BlockName, Entry>(Number.POSITIVE_INFINITY, bytesOf);
  readonly #bytesMax: number;
  readonly #blocksMax: number;
  readonly #buffers: Buffers;
  hits = 0;

  constructor(bytesMax: number, buffers = NO_POOL) {
    this.#buffers = buffers;
    this.#bytesMax = bytesMax;
    this.#blocksMax = Math.max(BLOCKS_MIN, bytesMax / BYTES_PER_BLOCK);
  }

  get bytes(): number {
    return this.#blocks.weight;
  }

  /** The whole block. */
  get(id: BlockName, pins?: Pins): Uint8Array | undefined {
    const block = this.#blocks.get(id);
    if (block === undefined || block instanceof PartialBlock) return undefined;
    this.hits++;
    Pins.add(pins, this.#buffers, block);
    return block;
  }

  has(id: BlockName): boolean {
    const block = this.#blocks.peek(id);
    return block !== undefined && !(block instanceof PartialBlock);
  }

  put(id: BlockName, data: Uint8Array): void {
    this.#buffers.hold(data);
    this.#set(id, data);
  }

  partial(id: BlockName): PartialBlock | undefined {
    const block = this.#blocks.get(id);
    return block instanceof PartialBlock ? block : undefined;
  }

  /** Call it again after leaves were added. A whole block is not replaced. */
  putPartial(id: BlockName, block: PartialBlock): void {
    if (this.has(id)) return;
    block.hold();
    this.#set(id, block);
  }

  /** Drops the least recently used blocks until `bytes` are free, or half of the cache. */
  makeRoom(bytes: number): void {
    this.#shrink(Math.max(this.#bytesMax - bytes, this.#bytesMax / 2));
  }

  clear(): void {
    while (this.#blocks.size > 0) this.#release(this.#blocks.takeOldest());
  }

  /** An entry that is larger than the cache displaces no other. */
  #set(id: BlockName, entry: Entry): void {
    this.#release(this.#blocks.peek(id));
    this.#blocks.delete(id);
    if (bytesOf(entry) > this.#bytesMax) this.#release(entry);
    else this.#blocks.set(id, entry);
    this.#shrink(this.#bytesMax);
  }

  #shrink(bytes: number): void {
    const blocks = this.#blocks;
    while (blocks.weight > bytes || blocks.size > this.#blocksMax) this.#release(blocks.takeOldest());
  }

  #release(entry: Entry | undefined): void {
    if (entry instanceof PartialBlock) entry.release();
    else if (entry !== undefined) this.#buffers.release(entry);
  }
}
