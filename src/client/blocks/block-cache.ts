import type { BlockId } from '../../base/ids.ts';
import { LruMap } from '../../base/lru-map.ts';
import { PartialBlock } from './partial-block.ts';

/**
 * LRU cache of blocks, and of parts of them, whose hashes were checked. It has a limit in bytes.
 */
export class BlockCache {
  readonly #blocks: LruMap<BlockId, Uint8Array | PartialBlock>;
  readonly #bytesMax: number;
  hits = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#blocks = new LruMap(bytesMax, (block) =>
      block instanceof PartialBlock ? block.bytes : block.length,
    );
  }

  get bytes(): number {
    return this.#blocks.weight;
  }

  /** The whole block. */
  get(id: BlockId): Uint8Array | undefined {
    const block = this.#blocks.get(id);
    if (block === undefined || block instanceof PartialBlock) return undefined;
    this.hits++;
    return block;
  }

  has(id: BlockId): boolean {
    const block = this.#blocks.peek(id);
    return block !== undefined && !(block instanceof PartialBlock);
  }

  put(id: BlockId, data: Uint8Array): void {
    this.#blocks.set(id, data);
  }

  partial(id: BlockId): PartialBlock | undefined {
    const block = this.#blocks.get(id);
    return block instanceof PartialBlock ? block : undefined;
  }

  /** Call it again after leaves were added. A whole block is not replaced. */
  putPartial(id: BlockId, block: PartialBlock): void {
    if (!this.has(id)) this.#blocks.set(id, block);
  }

  /** Drops the least recently used blocks until `bytes` are free, or half of the cache. */
  makeRoom(bytes: number): void {
    const keptBytes = Math.max(this.#bytesMax - bytes, this.#bytesMax / 2);
    while (this.#blocks.weight > keptBytes) this.#blocks.takeOldest();
  }

  clear(): void {
    this.#blocks.clear();
  }
}
