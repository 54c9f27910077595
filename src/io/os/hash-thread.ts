import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import { type Deferred, deferred } from '../../base/async.ts';
import { KIB, MIB } from '../../base/limits.ts';
import { hashBlock } from '../../content/block-hash.ts';
import { BlockStoreError, type HashedBlock } from '../../ports/block-store.ts';
import { hasOwnBuffer } from './own-buffer.ts';

/** A smaller block is hashed in less time than its two messages take. */
const BLOCK_BYTES_MIN = 512 * KIB;
/** The thread starts after so many bytes of large blocks. Hashing them costs as much. */
const START_BYTES = 96 * MIB;
/** It ends after this time without blocks, and gives its memory back. */
const IDLE_MS = 60_000;

/**
 * Hashes large blocks on a thread of its own, so that the event loop can answer readers meanwhile.
 * The bytes move to the thread and back, and are not copied.
 */
export class HashThread {
  #startBytes: number;
  #hashedBytes = 0;
  #worker: Worker | undefined;
  #isReady = false;
  #idle: NodeJS.Timeout | undefined;
  /** The thread answers in order. */
  readonly #waiting: Deferred<HashedBlock>[] = [];

  constructor(startBytes = availableParallelism() > 1 ? START_BYTES : Number.POSITIVE_INFINITY) {
    this.#startBytes = startBytes;
  }

  /**
   * All views of the buffer of `data` may become empty. The result has the bytes. Rejects with
   * BlockStoreError if they were lost with the thread.
   */
  async hash(data: Uint8Array): Promise<HashedBlock> {
    if (data.length < BLOCK_BYTES_MIN || !hasOwnBuffer(data)) return hashBlock(data);
    this.#hashedBytes += data.length;
    if (this.#worker === undefined && this.#hashedBytes >= this.#startBytes) this.#start();
    this.#idle?.refresh();
    if (this.#worker === undefined || !this.#isReady) return hashBlock(data);
    this.#worker.postMessage(data, [data.buffer as ArrayBuffer]);
    this.#worker.ref();
    const hashed = deferred<HashedBlock>();
    this.#waiting.push(hashed);
    return await hashed.promise;
  }

  /** Ends the thread. Later blocks start it again. */
  stop(cause?: unknown): void {
    void this.#worker?.terminate();
    clearTimeout(this.#idle);
    this.#idle = undefined;
    this.#worker = undefined;
    this.#isReady = false;
    this.#hashedBytes = 0;
    for (const { reject } of this.#waiting.splice(0)) {
      reject(new BlockStoreError('io', 'the thread that hashes blocks has ended', { cause }));
    }
  }

  #start(): void {
    let worker: Worker;
    try {
      worker = new Worker(new URL('./hash-worker.js', import.meta.url), { env: {}, execArgv: [] });
    } catch (error) {
      this.#failed(error);
      return;
    }
    this.#worker = worker;
    this.#idle = setTimeout(() => this.stop(), IDLE_MS).unref();
    worker.on('error', (error) => this.#failed(error));
    // The first message says that the thread runs.
    worker.on('message', (block: HashedBlock | undefined) => {
      if (worker !== this.#worker) return;
      if (block === undefined) this.#isReady = true;
      else this.#waiting.shift()?.resolve(block);
      if (this.#waiting.length === 0) worker.unref();
    });
    worker.unref();
  }

  /** A program may forbid threads, or bundle the library without the file of this one. */
  #failed(error: unknown): void {
    this.#startBytes = Number.POSITIVE_INFINITY;
    this.stop(error);
  }
}

/** All clients of a process share one thread. */
export const HASH_THREAD = new HashThread();
