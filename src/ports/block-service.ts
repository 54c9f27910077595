import type { Buffers } from '../base/buffer-pool.ts';
import { FsError } from '../base/errno.ts';
import type { BlockId } from '../base/ids.ts';
import type { Pins } from '../base/pins.ts';

/** Bytes of a block. */
export interface BlockRange {
  readonly offset: number;
  readonly length: number;
}

const SEALED = 'sealed:';

/**
 * What a reader asks for. A pack of sealed pieces is not encrypted as a block, so its name differs
 * from its identifier. A cache thus never takes one kind of block for the other.
 */
export type BlockName = BlockId | `${typeof SEALED}${string}`;

export const sealedPackName = (id: BlockId): BlockName => `${SEALED}${id}`;

export const isSealedPack = (name: BlockName): boolean => name.startsWith(SEALED);

export const idOfName = (name: BlockName): BlockId =>
  (isSealedPack(name) ? name.slice(SEALED.length) : name) as BlockId;

/** The small files of an encrypted cluster. See PieceCipher. */
export interface Sealing {
  seal(content: Uint8Array): Uint8Array[];
  open(piece: Uint8Array): Uint8Array;
  /** `BlockService.put` for a pack of sealed pieces. */
  readonly putPack: BlockService['put'];
}

/** The block ring as a client sees it. src/client implements it over the network. */
export interface BlockService {
  /** For the content of puts. */
  readonly buffers?: Buffers | undefined;
  /**
   * Present if blocks are encrypted: the length of the block for content of `length` bytes, which
   * can be longer. Then only sealed content may be stored outside of blocks.
   */
  readonly encryptedLength?: ((length: number) => number) | undefined;
  /** Present if blocks are encrypted. */
  readonly sealing?: Sealing | undefined;
  /**
   * Resolves once a write quorum has the block durably. `data` must not change before that. Throws
   * FsError ENOSPC, ETIMEDOUT, EIO. `onNamed` may be told the identifier before the block is sent.
   */
  put(data: Uint8Array, signal?: AbortSignal, onNamed?: (id: BlockId) => void): Promise<BlockId>;
  /**
   * Returns verified content. A cache may share it, so the caller must not change it. Throws
   * FsError EIO if no replica has a good copy, and ETIMEDOUT. With `pins`, the content is valid
   * until they are released.
   */
  read(id: BlockName, range: BlockRange, signal?: AbortSignal, pins?: Pins): Promise<Uint8Array>;
  /** `read` without waiting. Undefined if the bytes are not in memory. */
  peek?(id: BlockName, range: BlockRange): Uint8Array | undefined;
  /**
   * Fetches the whole block into the cache, unless too many are being fetched. Never rejects. The
   * fetch for a stream waits for its turn instead, also beyond the promise.
   */
  prefetch(id: BlockName, isStream?: boolean): Promise<void>;
  /** Bytes of prefetched blocks that the cache can keep until they are read. */
  readonly prefetchBytesMax: number;
  /**
   * The caller holds `bytes` of unflushed data. The cache drops as much of its oldest content, but
   * at most half of its size. So the memory for both is little more than that of the larger one.
   */
  makeRoom?(bytes: number): void;
  /** These blocks may be read soon. Finds out where they lie, and fetches no content. */
  expect(ids: readonly BlockName[]): void;
  close(): Promise<void>;
}

export type BlockReader = Pick<BlockService, 'read' | 'sealing'>;

/** All block nodes have answered, and none has the block. Another attempt is useless. */
export class BlockLost extends FsError {
  readonly id: BlockId;

  constructor(id: BlockId, cause?: unknown) {
    super('EIO', `no good copy of block ${id}`, { cause });
    this.id = id;
  }
}

/** For `catch`: undefined if the cluster has lost the block. Other errors are thrown again. */
export function unlessLost(error: unknown): undefined {
  if (!(error instanceof BlockLost)) throw error;
}
