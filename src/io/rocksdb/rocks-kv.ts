import { mkdir, realpath } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RocksDatabase as Database } from 'rocksdb';
import { plainBytes, toHex } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import { KvDamagedError, type KvRange, type KvStore, type KvWrite } from '../../ports/kv-store.ts';
import { memoryBudget } from '../os/memory-budget.ts';
import { RocksDatabase, releaseFiles } from './binding.ts';
import { PointReads } from './point-reads.ts';
import type { CompactedStore, StoreSizes } from './reclaimer.ts';
import { inUseError, mapRocksError, StoreUnusableError } from './rocks-error.ts';
import { type Pair, RocksScan } from './rocks-scan.ts';
import { RocksWriter } from './rocks-writer.ts';
import { copyOfRow } from './row-copies.ts';
import { sealRow, unsealRow } from './row-seal.ts';

export interface RocksKvOptions {
  /** Size of a memtable. RocksDB keeps up to two. At most WRITE_BUFFER_BYTES_MAX, the default. */
  readonly writeBufferBytes?: number;
  /** Default 256. 0: an eighth of what the process may open, and at least 1,024. */
  readonly openFilesMax?: number;
  /** For flushes and compactions. Default 1. */
  readonly threads?: number;
  /** Whether `get` may wait for the disk on the event loop, while that is quick. Default true. */
  readonly readsOnLoop?: boolean;
  /** Default true. */
  readonly compression?: boolean;
  /** Each value has a checksum of its own, which every read compares. Default false. */
  readonly sealed?: boolean;
  /** Called when a read finds damage. The read then rejects with KvDamagedError. */
  readonly onDamaged?: (error: KvDamagedError) => void;
  /** Called when the store begins to refuse calls. */
  readonly onClosing?: () => void;
}

export type RocksStore = KvStore &
  CompactedStore & {
    /** Leaves no deleted or replaced value in the files. It needs free space for all rows. */
    erase(): Promise<void>;
  };

// These settings apply to all databases of the process.
RocksDatabase.config({
  // RocksWriter writes one transaction at a time.
  commitThreads: 1,
  occValidation: 'serial',
  // RingFS does not use versions, so it needs no cache of them.
  verificationTableEntries: 0,
});

/** Rows that `clear` deletes in one batch. */
const CLEAR_ROWS = 1000;

const SCAN_POLL_MS = 50;

/** No store has a key that is so long and so high. */
const NO_CHANGE: KvWrite = { type: 'del', key: new Uint8Array(64).fill(0xff) };

/** Directories that this process has open. The binding would share a database between callers. */
const openDirectories = new Set<string>();

/** Keys are byte strings. */
const keyEncoder = {
  readKey: copyOfRow,
  writeKey(key: unknown, target: Uint8Array, start: number): number {
    const bytes = key as Uint8Array;
    target.set(bytes, start);
    return start + bytes.length;
  },
};

/** Only scans use it. Without it, the binding would make two buffers for each of their rows. */
const decoder = {
  decode: (source: Uint8Array, range?: { readonly end: number }): Uint8Array =>
    copyOfRow(source, 0, range?.end),
};

/** Opens or creates the database in `path`. Throws StoreUnusableError if in use or corrupt. */
export async function openRocksKv(path: string, options: RocksKvOptions = {}): Promise<RocksStore> {
  await mkdir(path, { recursive: true });
  const directory = await realpath(path);
  if (openDirectories.has(directory)) throw inUseError(path);
  openDirectories.add(directory);
  try {
    // Memtables are resident, and a server has several stores. They all share one cache.
    const { rocksBytes } = memoryBudget().shares;
    RocksDatabase.config({ blockCacheSize: rocksBytes });
    const db = RocksDatabase.open(directory, {
      encoding: false,
      keyEncoder,
      decoder,
      compression: options.compression === false ? 'none' : 'lz4',
      writeBufferSize: Math.min(options.writeBufferBytes ?? rocksBytes, rocksBytes),
      maxWriteBufferNumber: 2,
      // Larger values go to blob files, so that compactions do not copy them. See Reclaimer.
      minBlobSize: 2048,
      // Transactions never conflict here, so they need no history. 0 would mean the default.
      maxWriteBufferSizeToMaintain: 1,
      maxOpenFiles: options.openFilesMax ?? 256,
      parallelismThreads: options.threads ?? 1,
    });
    return new RocksKv(db, path, options, () => void openDirectories.delete(directory));
  } catch (error) {
    openDirectories.delete(directory);
    throw mapRocksError(error, path);
  }
}

class RocksKv implements RocksStore {
  readonly #db: Database;
  readonly #writer: RocksWriter;
  readonly #reads: PointReads<Uint8Array | number | undefined>;
  readonly #path: string;
  readonly #options: RocksKvOptions;
  readonly #onClosed: () => void;
  readonly #scans = new Set<RocksScan>();
  #inFlight = 0;
  #writes = 0;
  #deletes = 0;
  /** A write has failed for lack of space, and RocksDB takes no more until it has recovered. */
  #stalled = false;
  #onIdle: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(db: Database, path: string, options: RocksKvOptions, onClosed: () => void) {
    this.#db = db;
    this.#writer = new RocksWriter(db);
    this.#reads = new PointReads(db, () => performance.now());
    this.#path = path;
    this.#options = options;
    this.#onClosed = onClosed;
  }

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    const inPool = this.#options.readsOnLoop === false;
    return this.#call(() => {
      const value = inPool ? this.#db.getBinary(key) : this.#reads.get(key);
      return value instanceof Promise ? value.then((row) => this.#found(key, row)) : this.#found(key, value);
    });
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    this.#assertOpen();
    return this.#found(key, this.#db.getBinarySync(key));
  }

  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#call(async () => {
      const values = await this.#db.getManyBinary([...keys]);
      return values.map((value, at) => this.#found(keys[at]!, value));
    });
  }

  write(batch: readonly KvWrite[], options: { readonly sync: boolean }): Promise<void> {
    const sealed = this.#options.sealed === true ? batch.map(sealWrite) : batch;
    this.#writes++;
    for (const { type } of batch) if (type === 'del') this.#deletes++;
    return this.#call(() => {
      if (this.#stalled) this.#resume();
      return this.#writer.write(sealed, options);
    });
  }

  /**
   * RocksDB flushes its memtables and starts a new log, so nothing follows a torn record. The store
   * stays open meanwhile: closing would need the same space, and reads go on.
   */
  #resume(): void {
    this.#stalled = false;
    try {
      this.#db.resume();
    } catch {
      // The disk is still full, or RocksDB is recovering by itself. The write reports the cause.
    }
  }

  sizes(): StoreSizes {
    const property = (name: string): number =>
      this.#closing === undefined ? (this.#db.getDBIntProperty(`rocksdb.${name}`) ?? 0) : 0;
    const blobBytes = property('live-blob-file-size');
    return {
      bytes: property('live-sst-files-size') + blobBytes + property('cur-size-all-mem-tables'),
      blobBytes,
      garbageBytes: property('live-blob-file-garbage-size'),
      keys: property('estimate-num-keys'),
      writes: this.#writes,
      deletes: this.#deletes,
    };
  }

  /** It can take minutes. So `close` does not wait for it, and the binding cancels it. */
  async compact({ blobs }: { readonly blobs: boolean }): Promise<void> {
    if (this.#closing !== undefined) return;
    try {
      await this.#db.compact({ bottommost: blobs });
      // RocksDB has begun a new log, and allocates it at the first write. The disk may be full
      // later.
      if (this.#closing === undefined) {
        await this.#call(() => this.#writer.write([NO_CHANGE], { sync: false }));
      }
    } catch (error) {
      if (this.#closing === undefined) throw error instanceof FsError ? error : this.#failure(error);
    }
  }

  /** A scan keeps the rows and the files that it began with. */
  async erase(): Promise<void> {
    await this.#afterOpenScans();
    await this.compact({ blobs: true });
    await this.#afterOpenScans();
    this.#assertOpen();
  }

  async #afterOpenScans(): Promise<void> {
    const open = [...this.#scans];
    while (open.some((scan) => this.#scans.has(scan))) await sleep(SCAN_POLL_MS);
  }

  scan(range: KvRange): AsyncIterableIterator<Pair> {
    this.#assertOpen();
    const { gte, lt, limit, reverse = false } = range;
    const rows = this.#db.getRange({
      start: reverse ? lt : gte,
      end: reverse ? gte : lt,
      reverse,
      exclusiveStart: false,
      inclusiveEnd: false,
      fillCache: true,
      ...(limit === undefined ? {} : { limit }),
    });
    const scan = new RocksScan(
      rows[Symbol.iterator](),
      {
        path: this.#path,
        content: (key, value) => this.#content(key, value),
        failure: (thrown) => this.#failure(thrown),
      },
      (ended) => this.#scans.delete(ended),
    );
    this.#scans.add(scan);
    return scan;
  }

  /** Reads keys only: the entries of the Raft log, which it deletes, have long values. */
  async clear({ gte, lt }: { readonly gte: Uint8Array; readonly lt: Uint8Array }): Promise<void> {
    let last: Uint8Array | undefined;
    for (;;) {
      const keys = await this.#call(async () => this.#keys(last ?? gte, lt, last !== undefined));
      if (keys.length === 0) return;
      await this.write(
        keys.map((key) => ({ type: 'del', key })),
        { sync: false },
      );
      last = keys.at(-1);
    }
  }

  #keys(start: Uint8Array, end: Uint8Array, exclusiveStart: boolean): Uint8Array[] {
    return [...this.#db.getKeys({ start, end, exclusiveStart, limit: CLEAR_ROWS })] as Uint8Array[];
  }

  /** Ends open scans, waits for calls in flight, and refuses new ones. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#options.onClosing?.();
    for (const scan of this.#scans) scan.abandon();
    if (this.#inFlight > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
    try {
      this.#db.close();
    } catch (error) {
      // Closing flushes the memtables. Their content is in RocksDB's log too, so nothing is lost.
      const mapped = mapRocksError(error, this.#path);
      releaseFiles(this.#db);
      this.#onClosed();
      if (isNoSpace(mapped)) return;
      throw mapped;
    }
    this.#onClosed();
  }

  #found(key: Uint8Array, value: Uint8Array | number | undefined): Uint8Array | undefined {
    // The binding returns a number only for versions, which RingFS does not use.
    return value instanceof Uint8Array ? this.#content(key, value) : undefined;
  }

  /** What was written under `key`. Throws KvDamagedError. */
  #content(key: Uint8Array, value: Uint8Array): Uint8Array {
    if (this.#options.sealed !== true) return plainBytes(value);
    const content = unsealRow(key, value);
    if (content !== undefined) return content;
    throw new KvDamagedError(
      `the row ${toHex(key)} in ${this.#path} is not what was written: check the disk`,
    );
  }

  /** The error for the caller. Reports damage to the owner of the store. */
  #failure(thrown: unknown): Error {
    const { onDamaged } = this.#options;
    const mapped = thrown instanceof KvDamagedError ? thrown : mapRocksError(thrown, this.#path);
    const damaged =
      mapped instanceof StoreUnusableError && mapped.damaged && onDamaged !== undefined
        ? new KvDamagedError(mapped.message, { cause: thrown })
        : mapped;
    if (damaged instanceof KvDamagedError) onDamaged?.(damaged);
    if (isNoSpace(damaged)) this.#stalled = true;
    return damaged;
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw new FsError('EIO', `${this.#path}: the store is closed`);
  }

  async #call<T>(start: () => T | Promise<T>): Promise<T> {
    this.#assertOpen();
    this.#inFlight++;
    try {
      return await start();
    } catch (error) {
      throw this.#failure(error);
    } finally {
      this.#inFlight--;
      if (this.#inFlight === 0) this.#onIdle?.();
    }
  }
}

const isNoSpace = (error: Error): boolean => error instanceof FsError && error.code === 'ENOSPC';

function sealWrite(write: KvWrite): KvWrite {
  return write.type === 'put'
    ? { type: 'put', key: write.key, value: sealRow(write.key, write.value) }
    : write;
}
