import { LruMap } from '../../base/lru-map.ts';
import { VFS_READ_AHEAD_RUN_BLOCKS_MIN, VFS_READ_AHEAD_SLACK_BYTES } from './limits.ts';
import type { Range } from './overlay.ts';

/** Chunks whose reads are counted for one handle: 16 GiB. */
const CHUNKS_MAX = 256;

/**
 * Detects whether a handle is read sequentially, and decides how much to fetch ahead. The window
 * grows, in units of blocks.
 */
export class ReadAhead {
  readonly #blockSizeBytes: number;
  readonly #blocksMax: number;
  #expected = 0;
  #requests = 0;
  /** Bytes of these requests. */
  #runBytes = 0;
  #windowBlocks = 0;
  #fetchedTo = 0;
  /** Reads by chunk. Most handles never read, and have none. */
  #chunkReads: LruMap<number, number> | undefined;

  constructor(blockSizeBytes: number, blocksMax: number) {
    this.#blockSizeBytes = blockSizeBytes;
    this.#blocksMax = blocksMax;
  }

  /** Records a read of a chunk. True for the second one: then its other blocks may follow. */
  settlesIn(chunk: number): boolean {
    this.#chunkReads ??= new LruMap(CHUNKS_MAX);
    const reads = (this.#chunkReads.get(chunk) ?? 0) + 1;
    this.#chunkReads.set(chunk, reads);
    return reads === 2;
  }

  /** Records a read. Returns the range to fetch ahead, if any. */
  observe(offset: number, length: number): Range | undefined {
    const end = offset + length;
    const slack = Math.min(VFS_READ_AHEAD_SLACK_BYTES, this.#blockSizeBytes);
    if (offset > this.#expected + slack || end < this.#expected - slack) {
      this.#expected = end;
      this.#requests = 1;
      this.#runBytes = length;
      this.#windowBlocks = 0;
      this.#fetchedTo = end;
      return undefined;
    }
    this.#expected = Math.max(this.#expected, end);
    this.#requests++;
    this.#runBytes += length;
    // A single request may only inspect a header. Small ones may be close by chance.
    const runBytesMin = this.#blockSizeBytes * VFS_READ_AHEAD_RUN_BLOCKS_MIN;
    if (this.#requests < 2 || this.#runBytes < runBytesMin || this.#blocksMax === 0) return undefined;
    const ahead = this.#fetchedTo - this.#expected;
    if (this.#windowBlocks > 0 && ahead > (this.#windowBlocks * this.#blockSizeBytes) / 2) return undefined;
    this.#windowBlocks = Math.min(this.#blocksMax, Math.max(2, this.#windowBlocks * 2));
    const from = Math.max(this.#fetchedTo, this.#expected);
    const to = this.#expected + this.#windowBlocks * this.#blockSizeBytes;
    if (to <= from) return undefined;
    this.#fetchedTo = to;
    return { from, to };
  }
}
