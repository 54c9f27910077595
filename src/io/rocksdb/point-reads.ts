/** After so many reads on the event loop, one uses the pool. A long walk then lets messages in. */
export const LOOP_READS_MAX = 128;
/** A read from the page cache takes less. One that takes longer has waited for the disk. */
const QUICK_MS_MAX = 0.25;
/** After such a read, the pool does the work for so many times its duration. */
const POOL_TIME_FACTOR = 20;

export interface PointSource<T> {
  /** Returns a promise if the row is not in RocksDB's cache. The thread pool then reads it. */
  getBinary(key: Uint8Array): T | Promise<T>;
  getBinarySync(key: Uint8Array): T;
}

/**
 * Reads single rows. In a large store most of them miss RocksDB's cache, and are in the page cache.
 * The way to the thread pool and back takes longer than such a read. So the event loop reads them
 * itself, for as long as that is quick.
 */
export class PointReads<T> {
  readonly #source: PointSource<T>;
  readonly #nowMs: () => number;
  #loopReadsLeft = 0;
  #poolUntilMs = 0;

  constructor(source: PointSource<T>, nowMs: () => number) {
    this.#source = source;
    this.#nowMs = nowMs;
  }

  get(key: Uint8Array): T | Promise<T> {
    if (this.#loopReadsLeft > 0) return this.#onLoop(key);
    const value = this.#source.getBinary(key);
    if (!(value instanceof Promise)) return value;
    return value.then((found) => {
      if (this.#nowMs() >= this.#poolUntilMs) this.#loopReadsLeft = LOOP_READS_MAX;
      return found;
    });
  }

  #onLoop(key: Uint8Array): T {
    const left = this.#loopReadsLeft - 1;
    // A read that fails may have waited long.
    this.#loopReadsLeft = 0;
    const startMs = this.#nowMs();
    const value = this.#source.getBinarySync(key);
    const tookMs = this.#nowMs() - startMs;
    if (tookMs <= QUICK_MS_MAX) this.#loopReadsLeft = left;
    else this.#poolUntilMs = startMs + POOL_TIME_FACTOR * tookMs;
    return value;
  }
}
