import { randomBytes } from 'node:crypto';
import { assert } from '../../base/assert.ts';
import { compareBytes, toBinary } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import {
  isInRange,
  KvDamagedError,
  type KvRange,
  type KvStore,
  type KvWrite,
  type KvWriteOptions,
} from '../../ports/kv-store.ts';
import type { LogDamage } from '../../ports/meta-storage.ts';
import { fileError } from '../os/disk-usage.ts';
import type { LogFiles } from './files.ts';
import { encodeRecord, type Item, type LogRecord, SALT_BYTES } from './format.ts';
import { readAfterDamage, readLog, type StoredLog } from './read-log.ts';
import { SegmentChain } from './segment-chain.ts';

type Pair = readonly [key: Uint8Array, value: Uint8Array];

interface Content {
  readonly stored: StoredLog;
  /** By `toBinary` of the key. */
  readonly rows: ReadonlyMap<string, Pair>;
}

/**
 * A store for the Raft log: each write is one record in a file that was written in advance, and one
 * synced write(2). It suits keys that are put in rising order and cleared from the lowest on.
 *
 * It has no index, because a replica reads its log only at its start. The first read after a write
 * reads all files. The first write after the start makes durable what was read.
 *
 * If the files are damaged, reads show the rows from before the damage. A scan then ends with
 * KvDamagedError, and writes reject with it.
 */
export class FileLog implements KvStore, LogDamage {
  readonly #files: LogFiles;
  readonly #segmentBytes: number;
  #content: Content | undefined;
  #chain: SegmentChain | undefined;
  /** Calls take effect in their order. This is the last one that has not ended. */
  #last: Promise<unknown> | undefined;
  #closing: Promise<void> | undefined;

  /** Opens an existing log. A segment ends with the record that reaches `segmentBytes`. */
  constructor(files: LogFiles, segmentBytes: number) {
    this.#files = files;
    this.#segmentBytes = segmentBytes;
  }

  /** Makes an empty log. `files` must have no file. */
  static async create(files: LogFiles, segmentBytes: number): Promise<FileLog> {
    const log = new FileLog(files, segmentBytes);
    log.#content = { stored: { segments: [], damage: undefined }, rows: new Map() };
    try {
      await log.write([]);
    } catch (error) {
      await log.close();
      throw error;
    }
    return log;
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return (await this.getMany([key]))[0];
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const { rows } = await this.#call(() => this.#read());
    return keys.map((key) => rows.get(toBinary(key))?.[1]);
  }

  scan(range: KvRange): AsyncIterableIterator<Pair> {
    this.#assertOpen();
    const content = this.#call(() => this.#read());
    // The reader may end the scan before its first row.
    content.catch(() => undefined);
    return this.#scan(content, range);
  }

  async *#scan(content: Promise<Content>, { gte, lt, limit, reverse }: KvRange): AsyncIterableIterator<Pair> {
    const { rows, stored } = await content;
    const pairs = [...rows.values()].filter(([key]) => isInRange(key, { gte, lt }));
    pairs.sort(([a], [b]) => (reverse === true ? compareBytes(b, a) : compareBytes(a, b)));
    for (const pair of pairs.slice(0, limit)) {
      this.#assertOpen();
      yield pair;
    }
    this.#assertWhole(stored);
  }

  /** Every write is synced. */
  write(batch: readonly KvWrite[], options?: KvWriteOptions): Promise<void> {
    return this.#call(
      () => this.#chain?.append(batch, options?.mayBlock) ?? this.#resume().then((c) => c.append(batch)),
      true,
    );
  }

  clear({ gte, lt }: Pick<KvRange, 'gte' | 'lt'>): Promise<void> {
    return this.#call(async () => (this.#chain ?? (await this.#resume())).clear(gte, lt), true);
  }

  /** Leaves no deleted row in the files. Writes wait meanwhile. */
  erase(): Promise<void> {
    return this.#call(async () => {
      const chain = this.#chain ?? (await this.#resume());
      // This replaces the record of a write that has failed, which may be on disk.
      await chain.append([]);
      await chain.idle();
      const { rows, stored } = contentOf(await readLog(this.#files));
      this.#assertWhole(stored);
      const pairs = [...rows.values()].sort(([a], [b]) => compareBytes(a, b));
      await chain.renew(pairs.map(([key, value]) => ({ type: 'put', key, value })));
    }, true);
  }

  laterRows(): Promise<Pair[]> {
    return this.#call(async () => {
      const rows = rowsOf((await readAfterDamage(this.#files)).records);
      return [...rows.values()].sort(([a], [b]) => compareBytes(a, b));
    });
  }

  /** The head of a new segment has all rows, so that one write decides. */
  replace(rows: readonly KvWrite[]): Promise<void> {
    return this.#call(async () => {
      assert(this.#chain === undefined, 'a log is replaced before its first write');
      const files = this.#files;
      const sequence = (await readAfterDamage(files)).sequence + 1;
      const file = Math.max(0, ...(await files.list())) + 1;
      const items: Item[] = [{ type: 'head', sequence }, { type: 'first', sequence }, ...rows];
      await files.create(file, this.#segmentBytes);
      const handle = await files.open(file);
      try {
        await handle.write(encodeRecord(randomBytes(SALT_BYTES), 0, items), 0);
      } finally {
        await handle.close();
      }
    }, true);
  }

  close(): Promise<void> {
    this.#closing ??= this.#call(async () => {
      this.#content = undefined;
      await this.#chain?.seal();
      await this.#chain?.close();
    });
    return this.#closing;
  }

  async #resume(): Promise<SegmentChain> {
    const { stored } = await this.#read();
    this.#assertWhole(stored);
    this.#chain = await SegmentChain.resume(this.#files, this.#segmentBytes, stored.segments);
    return this.#chain;
  }

  async #read(): Promise<Content> {
    this.#content ??= contentOf(await readLog(this.#files));
    return this.#content;
  }

  #call<T>(work: () => Promise<T>, changes = false): Promise<T> {
    if (this.#closing !== undefined) return Promise.reject(this.#closedError());
    const ended = (): void => {
      if (changes) this.#content = undefined;
      if (this.#last === call) this.#last = undefined;
    };
    const call: Promise<T> = (this.#last === undefined ? work() : this.#last.then(work, work)).then(
      (result) => {
        ended();
        return result;
      },
      (error: unknown) => {
        ended();
        throw fileError(error);
      },
    );
    this.#last = call;
    return call;
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw this.#closedError();
  }

  #closedError(): FsError {
    return new FsError('EIO', `${this.#files.location}: the store is closed`);
  }

  #assertWhole({ damage }: StoredLog): void {
    if (damage !== undefined) throw new KvDamagedError(`${this.#files.location}: ${damage}`);
  }
}

function contentOf(stored: StoredLog): Content {
  return { stored, rows: rowsOf(stored.segments.flatMap(({ records }) => records)) };
}

function rowsOf(records: readonly LogRecord[]): Map<string, Pair> {
  const rows = new Map<string, Pair>();
  for (const { items } of records) {
    for (const item of items) {
      if (item.type === 'put') rows.set(toBinary(item.key), [item.key, item.value]);
      else if (item.type === 'del') rows.delete(toBinary(item.key));
      else if (item.type === 'clear') {
        const range = { gte: item.key, lt: item.value };
        for (const [id, [key]] of rows) if (isInRange(key, range)) rows.delete(id);
      }
    }
  }
  return rows;
}
