import { assert } from '../../base/assert.ts';
import { type Deferred, deferred } from '../../base/async.ts';
import type { BlockId } from '../../base/ids.ts';
import type { Pins } from '../../base/pins.ts';
import type { BlockName, BlockRange, BlockService } from '../../ports/block-service.ts';
import type { Clock } from '../../ports/clock.ts';
import { AHEAD_BYTES_MAX, AHEAD_BYTES_START, AHEAD_PROMPT_MS } from './limits.ts';

/**
 * The blocks as a mount sees them. A change can be answered while its blocks are still being put.
 * Files then refer to blocks that the ring may lack, so these are read from memory.
 */
export class BlocksAhead implements BlockService {
  readonly #ring: BlockService;
  /** Equal content has one identifier, so several changes can hold a block, each in its memory. */
  readonly #held = new Map<BlockName, Uint8Array[]>();
  readonly #clock: Pick<Clock, 'nowMs'>;
  #bytes = 0;
  #promptBytes = AHEAD_BYTES_START;
  #released: Deferred<void> | undefined;
  /** Number of stored blocks, with those of pending changes. */
  puts = 0;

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
      this.#held.set(id, [...(this.#held.get(id) ?? []), data]);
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
      const held = this.#held.get(id)!;
      held.splice(held.indexOf(data), 1);
      if (held.length === 0) this.#held.delete(id);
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

  read(id: BlockName, range: BlockRange, signal?: AbortSignal, pins?: Pins): Promise<Uint8Array> {
    const held = this.#copyOfHeld(id, range);
    return held === undefined ? this.#ring.read(id, range, signal, pins) : Promise.resolve(held);
  }

  peek(id: BlockName, range: BlockRange): Uint8Array | undefined {
    return this.#copyOfHeld(id, range) ?? this.#ring.peek?.(id, range);
  }

  /** No view, because the writer uses its memory again. */
  #copyOfHeld(id: BlockName, { offset, length }: BlockRange): Uint8Array | undefined {
    const data = this.#held.get(id)?.[0];
    return data && new Uint8Array(data.subarray(offset, offset + length));
  }

  prefetch(id: BlockName, isStream?: boolean): Promise<void> {
    return this.#held.has(id) ? Promise.resolve() : this.#ring.prefetch(id, isStream);
  }

  makeRoom(bytes: number): void {
    this.#ring.makeRoom?.(bytes);
  }

  expect(ids: readonly BlockName[]): void {
    this.#ring.expect(ids.filter((id) => !this.#held.has(id)));
  }

  async put(...request: Parameters<BlockService['put']>): Promise<BlockId> {
    const startMs = this.#clock.nowMs();
    const id = await this.#ring.put(...request);
    this.puts++;
    const isPrompt = this.#clock.nowMs() - startMs <= AHEAD_PROMPT_MS;
    const bytes = isPrompt ? this.#promptBytes + request[0].length : this.#promptBytes / 2;
    this.#promptBytes = Math.min(bytes, AHEAD_BYTES_MAX);
    return id;
  }

  get encryptedLength(): BlockService['encryptedLength'] {
    return this.#ring.encryptedLength;
  }

  get sealing(): BlockService['sealing'] {
    return this.#ring.sealing;
  }

  get prefetchBytesMax(): number {
    return this.#ring.prefetchBytesMax;
  }

  close(): Promise<void> {
    return this.#ring.close();
  }
}
