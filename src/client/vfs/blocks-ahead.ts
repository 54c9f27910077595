import { assert } from '../../base/assert.ts';
import { type Deferred, deferred } from '../../base/async.ts';
import type { BlockId } from '../../base/ids.ts';
import type { BlockRange, BlockService } from '../../ports/block-service.ts';
import type { Clock } from '../../ports/clock.ts';
import { AHEAD_BYTES_MAX, AHEAD_BYTES_START, AHEAD_PROMPT_MS } from './limits.ts';

/**
 * The blocks as a mount sees them. A change can be answered while its blocks are still being put.
 * Files then refer to blocks that the ring may lack, so these are read from memory.
 */
export class BlocksAhead implements BlockService {
  readonly #ring: BlockService;
  /** Equal content has one identifier, so several changes can hold a block. */
  readonly #held = new Map<BlockId, { readonly data: Uint8Array; holders: number }>();
  readonly #clock: Pick<Clock, 'nowMs'>;
  #bytes = 0;
  #promptBytes = AHEAD_BYTES_START;
  #released: Deferred<void> | undefined;

  constructor(ring: BlockService, clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
    this.#ring = ring;
  }

  /** Bytes of the blocks that are held. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * About so many bytes are stored in AHEAD_PROMPT_MS. No more are answered ahead, because later
   * changes and recalls wait for them.
   */
  get promptBytes(): number {
    return this.#promptBytes;
  }

  /** Serves reads of these blocks until the returned function is called for the first time. */
  hold(blocks: ReadonlyMap<BlockId, Uint8Array>): () => void {
    for (const [id, data] of blocks) {
      const held = this.#held.get(id) ?? { data, holders: 0 };
      held.holders++;
      this.#held.set(id, held);
      this.#bytes += data.length;
    }
    let left: typeof blocks | undefined = blocks;
    return () => {
      if (left !== undefined) this.#release(left);
      left = undefined;
    };
  }

  #release(blocks: ReadonlyMap<BlockId, Uint8Array>): void {
    for (const [id, data] of blocks) {
      if (--this.#held.get(id)!.holders === 0) this.#held.delete(id);
      this.#bytes -= data.length;
    }
    assert(this.#held.size > 0 || this.#bytes === 0, 'only held blocks are counted');
    this.#released?.resolve();
    this.#released = undefined;
  }

  /** Resolves when blocks are released the next time. */
  nextRelease(): Promise<void> {
    this.#released ??= deferred();
    return this.#released.promise;
  }

  read(id: BlockId, range: BlockRange, signal?: AbortSignal): Promise<Uint8Array> {
    const data = this.#held.get(id)?.data;
    if (data === undefined) return this.#ring.read(id, range, signal);
    return Promise.resolve(data.subarray(range.offset, range.offset + range.length));
  }

  peek(id: BlockId, range: BlockRange): Uint8Array | undefined {
    const data = this.#held.get(id)?.data;
    return data?.subarray(range.offset, range.offset + range.length) ?? this.#ring.peek?.(id, range);
  }

  prefetch(id: BlockId): Promise<void> {
    return this.#held.has(id) ? Promise.resolve() : this.#ring.prefetch(id);
  }

  makeRoom(bytes: number): void {
    this.#ring.makeRoom?.(bytes);
  }

  expect(ids: readonly BlockId[]): void {
    this.#ring.expect(ids.filter((id) => !this.#held.has(id)));
  }

  async put(...request: Parameters<BlockService['put']>): Promise<BlockId> {
    const startMs = this.#clock.nowMs();
    const id = await this.#ring.put(...request);
    const isPrompt = this.#clock.nowMs() - startMs <= AHEAD_PROMPT_MS;
    const bytes = isPrompt ? this.#promptBytes + request[0].length : this.#promptBytes / 2;
    this.#promptBytes = Math.min(bytes, AHEAD_BYTES_MAX);
    return id;
  }

  get encryptedLength(): BlockService['encryptedLength'] {
    return this.#ring.encryptedLength;
  }

  get prefetchBytesMax(): number {
    return this.#ring.prefetchBytesMax;
  }

  close(): Promise<void> {
    return this.#ring.close();
  }
}
