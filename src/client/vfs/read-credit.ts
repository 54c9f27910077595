import { forEachLimited } from '../../base/async.ts';
import { KIB, MIB } from '../../base/limits.ts';
import { nameOf } from '../../content/extents.ts';
import type { BlockName } from '../../ports/block-service.ts';
import type { VfsComponents } from './components.ts';
import type { ListedFile } from './file-order.ts';

/** Nothing is fetched ahead before a reader has taken so many bytes of blocks. */
const BYTES_MIN = 256 * KIB;
/** A program that reads less of its files, such as their headers, gets nothing ahead. */
const READ_PART_MIN = 1 / 4;
/** Each byte that was read pays for so many bytes that are fetched ahead. */
const FETCHED_PER_READ_BYTE = 8;
/** How far read-ahead leads a reader that follows an order. */
const WINDOW_BYTES_MAX = 32 * MIB;
export const WINDOW_FILES_MAX = 128;
/** The start of a file that is fetched. `ReadAhead` fetches the rest. */
export const FILE_BYTES_MAX = 8 * MIB;
/** Blocks that are fetched at the same time for one group of files. They share a round trip. */
const FETCHES_MAX = 8;

/**
 * Fetches files ahead of one reader. The traffic is bounded by FETCHED_PER_READ_BYTE times what the
 * program has read, and one block.
 */
export class ReadCredit {
  readonly #c: Pick<VfsComponents, 'meta' | 'blocks'>;
  /** Of the files that it has begun, up to FILE_BYTES_MAX of each. */
  #begunBytes = 0;
  #readBytes = 0;
  #fetchedBytes = 0;
  /** The next files often lie in the same pack. */
  #lastBlocks = new Set<BlockName>();

  constructor(components: Pick<VfsComponents, 'meta' | 'blocks'>) {
    this.#c = components;
  }

  /** What may still be fetched. */
  get bytes(): number {
    return this.#readBytes * FETCHED_PER_READ_BYTE - this.#fetchedBytes;
  }

  get windowBytes(): number {
    return Math.min(WINDOW_BYTES_MAX, this.#c.blocks.prefetchBytesMax / 2, 2 * this.#readBytes);
  }

  read(bytes: number): void {
    this.#readBytes += bytes;
  }

  /** The program begins a file. Returns whether it has read enough of the earlier ones. */
  begin(sizeBytes: number): boolean {
    const isEnough = this.#readBytes >= Math.max(BYTES_MIN, this.#begunBytes * READ_PART_MIN);
    this.#begunBytes += Math.min(sizeBytes, FILE_BYTES_MAX);
    return isEnough;
  }

  /** Brings the layouts into the cache. Returns the blocks that the credit has paid for. */
  async pay(files: readonly ListedFile[]): Promise<BlockName[]> {
    const { meta, blocks } = this.#c;
    const ids = new Set<BlockName>();
    const extents = (await meta.firstChunks(files)).flatMap((chunk) => chunk.extents);
    // A failed or useless request costs credit too.
    if (extents.length === 0) this.#fetchedBytes += BYTES_MIN;
    for (const extent of extents) {
      const id = nameOf(extent);
      this.#fetchedBytes += extent.inline.length;
      if (id === undefined || ids.has(id) || extent.offset >= FILE_BYTES_MAX || this.bytes <= 0) continue;
      ids.add(id);
      if (!this.#lastBlocks.has(id)) this.#fetchedBytes += extent.blockLength;
    }
    this.#lastBlocks = ids;
    blocks.expect([...ids]);
    return [...ids];
  }

  /** Never rejects. */
  fetchBlocks(ids: readonly BlockName[]): Promise<void> {
    return forEachLimited(ids, FETCHES_MAX, (id) => this.#c.blocks.prefetch(id));
  }
}

/** The first files that together have at most `bytes`. */
export function within(files: readonly ListedFile[], bytes: number): ListedFile[] {
  let sum = 0;
  return files.filter((file) => {
    sum += file.bytes;
    return sum <= bytes;
  });
}
