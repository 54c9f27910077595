import { setImmediate } from 'node:timers/promises';
import { assert } from '../../base/assert.ts';
import { FsError } from '../../base/errno.ts';

export type Pair = readonly [key: Uint8Array, value: Uint8Array];

/** Bytes of keys and values that a scan reads in one turn of the event loop. */
const TURN_BYTES = 64 * 1024;
/** Rows that a scan reads in one turn. Each takes about a microsecond, however small it is. */
const TURN_ROWS = 256;

/** The part of the store that a scan needs. */
export interface ScannedStore {
  readonly path: string;
  /** Throws KvDamagedError. */
  content(key: Uint8Array, value: Uint8Array): Uint8Array;
  failure(thrown: unknown): Error;
}

export interface RawPair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/**
 * An iterator of RocksDB. It holds a snapshot until it ends. The binding reads on the event loop
 * only, so a scan reads a limited amount in each turn.
 */
export class RocksScan implements AsyncIterableIterator<Pair> {
  readonly #rows: Iterator<RawPair>;
  readonly #store: ScannedStore;
  readonly #onEnd: (scan: RocksScan) => void;
  #turnBytes = 0;
  #turnRows = 0;
  #isReading = false;
  #ended = false;
  #abandoned = false;

  constructor(rows: Iterator<RawPair>, store: ScannedStore, onEnd: (scan: RocksScan) => void) {
    this.#rows = rows;
    this.#store = store;
    this.#onEnd = onEnd;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Pair, undefined>> {
    assert(!this.#isReading, 'a scan is read by one reader at a time');
    if (this.#turnRows >= TURN_ROWS || this.#turnBytes >= TURN_BYTES) {
      this.#turnRows = 0;
      this.#turnBytes = 0;
      this.#isReading = true;
      await setImmediate();
      this.#isReading = false;
    }
    // An error, not an end: otherwise the reader would take the rows so far for all rows.
    if (this.#abandoned) throw new FsError('EIO', `${this.#store.path}: the store was closed during a scan`);
    if (this.#ended) return { done: true, value: undefined };
    try {
      const row = this.#rows.next();
      if (row.done !== true) return { done: false, value: this.#pair(row.value) };
    } catch (error) {
      this.#end();
      throw this.#store.failure(error);
    }
    this.#end();
    return { done: true, value: undefined };
  }

  async return(): Promise<IteratorResult<Pair, undefined>> {
    this.#end();
    return { done: true, value: undefined };
  }

  /** Ends the scan because the store closes. */
  abandon(): void {
    if (!this.#ended) this.#abandoned = true;
    this.#end();
  }

  #pair({ key, value }: RawPair): Pair {
    this.#turnRows += 1;
    this.#turnBytes += key.length + value.length;
    return [key, this.#store.content(key, value)];
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#rows.return?.();
    this.#onEnd(this);
  }
}
