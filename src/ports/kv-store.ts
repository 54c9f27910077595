import { compareBytes } from '../base/bytes.ts';
import { FsError } from '../base/errno.ts';

/**
 * An ordered store of byte strings with atomic batches. It is RocksDB in production and a sorted
 * map in tests.
 */

export type KvWrite =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array };

export interface KvRange {
  /** First key, inclusive. */
  readonly gte: Uint8Array;
  /** End, exclusive. */
  readonly lt: Uint8Array;
  readonly limit?: number;
  readonly reverse?: boolean;
}

/** The `getSync` of a store. If the store has none, each call throws. */
export function blockingReadsOf(store: Pick<KvStore, 'getSync'>): Required<Pick<KvStore, 'getSync'>> {
  return {
    getSync(key) {
      if (store.getSync === undefined) throw new FsError('ENOSYS', 'the store has no blocking reads');
      return store.getSync(key);
    },
  };
}

export function isInRange(key: Uint8Array, { gte, lt }: Pick<KvRange, 'gte' | 'lt'>): boolean {
  return compareBytes(gte, key) <= 0 && compareBytes(key, lt) < 0;
}

export interface KvWriteOptions {
  readonly sync: boolean;
  /** The store may wait for the disk on the event loop, if that is likely to be faster. */
  readonly mayBlock?: boolean;
}

export interface KvStore {
  get(key: Uint8Array): Promise<Uint8Array | undefined>;
  /** In the order of `keys`. */
  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]>;
  /**
   * `get`, which blocks the event loop for as long as the disk needs. It throws what `get` would,
   * but reports no damage to the owner of the store. The stores of the metadata's rows have it.
   */
  getSync?(key: Uint8Array): Uint8Array | undefined;
  /**
   * Atomic. With `sync`, the batch is on disk when the promise resolves. Without, it survives the
   * death of the process, but not of the machine. Rejects with ENOSPC if the disk is full; then
   * nothing was written.
   */
  write(batch: readonly KvWrite[], options: KvWriteOptions): Promise<void>;
  /**
   * Pairs in key order, as of the time of the call. Later writes do not show. Returning early
   * releases the iterator.
   */
  scan(range: KvRange): AsyncIterableIterator<readonly [key: Uint8Array, value: Uint8Array]>;
  /** Removes all keys of a range. This is not atomic. */
  clear(range: { readonly gte: Uint8Array; readonly lt: Uint8Array }): Promise<void>;
  close(): Promise<void>;
}

/**
 * A stored value is not what was written. The store also reports this to its owner, who must not
 * use it any further.
 */
export class KvDamagedError extends FsError {
  constructor(detail: string, options?: { readonly cause?: unknown }) {
    super('EIO', detail, options);
  }
}
