import { FsError } from '../../../src/base/errno.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { ContentCipher } from '../../../src/content/content-cipher.ts';
import { sealingWith } from '../../../src/content/small-files.ts';
import {
  type BlockName,
  type BlockRange,
  type BlockService,
  idOfName,
  isSealedPack,
} from '../../../src/ports/block-service.ts';
import { CheckedBuffers } from './checked-buffers.ts';
import { blockIdOf } from './test-blocks.ts';

/** The blocks of a ring. Several clients can share one map. */
export type BlockMap = Map<BlockId, Uint8Array>;

/** Called at the named points. Await to delay; throw an FsError to fail. */
export interface MemoryBlockHooks {
  beforePut?: (data: Uint8Array) => Promise<void> | void;
  beforeGet?: (id: BlockId) => Promise<void> | void;
}

/** A BlockService over a map, with failure injection and counters. */
export class MemoryBlockService implements BlockService {
  readonly blocks: BlockMap;
  readonly hooks: MemoryBlockHooks;
  readonly puts: BlockId[] = [];
  readonly gets: BlockId[] = [];
  readonly prefetched: BlockId[] = [];
  readonly expected: BlockId[] = [];
  readonly buffers = new CheckedBuffers();
  prefetchBytesMax = 2 ** 27;
  #failures: FsError[] = [];
  putsInFlight = 0;
  putsInFlightMax = 0;

  readonly encryptedLength: BlockService['encryptedLength'];
  readonly sealing: BlockService['sealing'];
  readonly #cipher: ContentCipher | undefined;

  /** With `cipher`, the blocks in the map are encrypted. */
  constructor(blocks: BlockMap = new Map(), hooks: MemoryBlockHooks = {}, cipher?: ContentCipher) {
    this.blocks = blocks;
    this.hooks = hooks;
    this.#cipher = cipher;
    this.encryptedLength = cipher && ((length) => ContentCipher.lengthOf(length));
    this.sealing = cipher && sealingWith(cipher.secret, (...request) => this.#put(undefined, ...request));
  }

  /** The next put stores nothing and fails with `error`. Several calls fail several puts. */
  failNextPut(error: FsError): void {
    this.#failures.push(error);
  }

  put(data: Uint8Array, signal?: AbortSignal, onNamed?: (id: BlockId) => void): Promise<BlockId> {
    return this.#put(this.#cipher, data, signal, onNamed);
  }

  async #put(
    cipher: ContentCipher | undefined,
    ...[data, signal, onNamed]: Parameters<BlockService['put']>
  ): Promise<BlockId> {
    if (signal?.aborted) throw new FsError('EINTR');
    this.putsInFlight++;
    this.putsInFlightMax = Math.max(this.putsInFlightMax, this.putsInFlight);
    try {
      const before = blockIdOf(data);
      onNamed?.(cipher === undefined ? before : blockIdOf(cipher.encrypt(data)));
      await this.hooks.beforePut?.(data);
      const failure = this.#failures.shift();
      if (failure) throw failure;
      if (blockIdOf(data) !== before) throw new Error('the data was changed during the put');
      const block = cipher?.encrypt(data) ?? data.slice();
      const id = blockIdOf(block);
      this.blocks.set(id, block);
      this.puts.push(id);
      return id;
    } finally {
      this.putsInFlight--;
    }
  }

  async read(name: BlockName, { offset, length }: BlockRange, signal?: AbortSignal): Promise<Uint8Array> {
    const id = idOfName(name);
    if (signal?.aborted) throw new FsError('EINTR');
    await this.hooks.beforeGet?.(id);
    this.gets.push(id);
    const block = this.blocks.get(id);
    if (!block) throw new FsError('EIO', 'no replica has this block');
    return this.#contentOf(name, block).subarray(offset, offset + length);
  }

  #contentOf(name: BlockName, block: Uint8Array): Uint8Array {
    return isSealedPack(name) ? block : (this.#cipher?.decrypt(0, block) ?? block);
  }

  /** What was put or read through this service counts as being in memory. */
  peek(name: BlockName, { offset, length }: BlockRange): Uint8Array | undefined {
    const id = idOfName(name);
    const block = this.puts.includes(id) || this.gets.includes(id) ? this.blocks.get(id) : undefined;
    return block && this.#contentOf(name, block).subarray(offset, offset + length);
  }

  async prefetch(id: BlockName): Promise<void> {
    this.prefetched.push(idOfName(id));
  }

  expect(ids: readonly BlockName[]): void {
    this.expected.push(...ids.map(idOfName));
  }

  async close(): Promise<void> {}
}
