import { assert } from '../../base/assert.ts';
import { type Buffers, NO_POOL } from '../../base/buffer-pool.ts';
import { concatBytes } from '../../base/bytes.ts';
import { BLOCK_LEAF_BYTES, PARTIAL_FETCH_COST_BYTES } from '../../base/limits.ts';
import type { BlockRange } from '../../ports/block-service.ts';

/** Leaves of a block, from `first` on. */
export interface LeafSpan {
  readonly first: number;
  readonly count: number;
}

/** The leaves in which these bytes lie. */
export function leavesOf({ offset, length }: BlockRange): LeafSpan {
  const first = Math.floor(offset / BLOCK_LEAF_BYTES);
  return { first, count: Math.ceil((offset + length) / BLOCK_LEAF_BYTES) - first };
}

/** A block of which some leaves have been fetched and checked. It holds their buffers. */
export class PartialBlock {
  /** Length of the whole block. */
  readonly length: number;
  readonly leafHashes: Uint8Array;
  readonly #leaves = new Map<number, Uint8Array>();
  readonly #buffers: Buffers;
  /** The result of each fetch that has brought a new leaf. */
  readonly #fetches: Uint8Array[] = [];
  #holders = 1;
  #fetchedBytes = 0;

  constructor(length: number, leafHashes: Uint8Array, buffers: Buffers = NO_POOL) {
    this.length = length;
    this.leafHashes = leafHashes;
    this.#buffers = buffers;
  }

  /** Keeps the leaves until one more `release`. The maker of the block is its first holder. */
  hold(): void {
    assert(this.#holders++ > 0, 'a released block gets no holder');
  }

  release(): void {
    assert(this.#holders-- > 0, 'each holder releases a block once');
    if (this.#holders === 0) for (const data of this.#fetches) this.#buffers.release(data);
  }

  /** Bytes in memory. */
  get bytes(): number {
    return this.#fetchedBytes + this.leafHashes.length;
  }

  get isComplete(): boolean {
    return this.#fetchedBytes >= this.length;
  }

  /**
   * True once small parts have cost as much as the whole block would have. Large parts cost little
   * more than their bytes, which the whole block would bring a second time.
   */
  get isHot(): boolean {
    const requestBytes = this.#fetches.length * PARTIAL_FETCH_COST_BYTES;
    return this.#fetchedBytes + requestBytes >= this.length && this.#fetchedBytes < requestBytes;
  }

  /** The leaves from the first to the last missing one. Undefined if none is missing. */
  missing({ first, count }: LeafSpan): LeafSpan | undefined {
    let from = first;
    let to = first + count;
    while (from < to && this.#leaves.has(from)) from++;
    while (from < to && this.#leaves.has(to - 1)) to--;
    return from < to ? { first: from, count: to - from } : undefined;
  }

  /** Adds checked leaves. A fetch counts once, although each of its readers adds them. */
  add(first: number, data: Uint8Array): void {
    const before = this.#fetchedBytes;
    for (let at = 0, leaf = first; at < data.length; at += BLOCK_LEAF_BYTES, leaf++) {
      if (this.#leaves.has(leaf)) continue;
      const content = data.subarray(at, at + BLOCK_LEAF_BYTES);
      this.#leaves.set(leaf, content);
      this.#fetchedBytes += content.length;
    }
    if (this.#fetchedBytes === before) return;
    this.#buffers.hold(data);
    this.#fetches.push(data);
  }

  /** These bytes. None of their leaves may be missing. They are copied only if they lie apart. */
  slice(range: BlockRange): Uint8Array {
    const { first, count } = leavesOf(range);
    const from = range.offset - first * BLOCK_LEAF_BYTES;
    if (count === 1) return this.#leaves.get(first)!.subarray(from, from + range.length);
    const leaves = Array.from({ length: count }, (_, i) => this.#leaves.get(first + i)!);
    const [head] = leaves;
    const tail = leaves.at(-1);
    if (head === undefined || tail === undefined) return new Uint8Array(0);
    // Leaves that were fetched together are views of one buffer.
    const apart = tail.byteOffset - head.byteOffset;
    if (tail.buffer === head.buffer && apart === (count - 1) * BLOCK_LEAF_BYTES) {
      // The buffer may have other bytes behind the last leaf.
      return new Uint8Array(head.buffer, head.byteOffset, apart + tail.length).subarray(
        from,
        from + range.length,
      );
    }
    return concatBytes(leaves).subarray(from, from + range.length);
  }
}
