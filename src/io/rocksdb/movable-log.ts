import type { KvRange, KvStore, KvWrite, KvWriteOptions } from '../../ports/kv-store.ts';
import type { LogDamage, LogKv } from '../../ports/meta-storage.ts';
import { FileLog } from '../wal/file-log.ts';
import type { LogFiles } from '../wal/files.ts';

/** This row of the database says that the log is in the files. */
const MOVED_KEY = Uint8Array.of(0xff);
const MOVED: KvWrite = { type: 'put', key: MOVED_KEY, value: Uint8Array.of(1) };
const ALL_ROWS: KvRange = { gte: Uint8Array.of(0), lt: MOVED_KEY };
/** Bytes of rows in one write of the move. */
const COPY_BYTES = 512 * 1024;

/**
 * The Raft log of a server. It begins in a database, as earlier releases have it, and moves to a
 * FileLog. The database stays open after that: its lock keeps other processes out of the files.
 *
 * One synced write to the database decides the move. Before it, the files count for nothing.
 */
export class MovableLog implements LogKv {
  readonly #database: KvStore;
  readonly #files: LogFiles;
  readonly #segmentBytes: number;
  #live: KvStore;
  /** The write that decides the move. Set until it has succeeded. */
  #decision: readonly KvWrite[] | undefined;

  private constructor(database: KvStore, files: LogFiles, segmentBytes: number, moved: boolean) {
    this.#database = database;
    this.#files = files;
    this.#segmentBytes = segmentBytes;
    this.#live = moved ? new FileLog(files, segmentBytes) : database;
    // The former process may have died before its decision was synced.
    if (moved) this.#decision = [MOVED];
  }

  /** Takes `database` over, and closes it after a failure. */
  static async open(database: KvStore, files: LogFiles, segmentBytes: number): Promise<MovableLog> {
    try {
      return new MovableLog(database, files, segmentBytes, (await database.get(MOVED_KEY)) !== undefined);
    } catch (error) {
      await database.close();
      throw error;
    }
  }

  get damage(): LogDamage | undefined {
    return this.#live instanceof FileLog ? this.#live : undefined;
  }

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#live.get(key);
  }

  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#live.getMany(keys);
  }

  scan(range: KvRange): ReturnType<KvStore['scan']> {
    return this.#live.scan(range);
  }

  write(batch: readonly KvWrite[], options: KvWriteOptions): Promise<void> {
    if (this.#decision === undefined) return this.#live.write(batch, options);
    return this.#decide().then(() => this.#live.write(batch, options));
  }

  async clear(range: Pick<KvRange, 'gte' | 'lt'>): Promise<void> {
    await this.#decide();
    await this.#live.clear(range);
  }

  async erase(): Promise<void> {
    await this.#decide();
    if (this.#live instanceof FileLog) await this.#live.erase();
  }

  async moveToFiles(notice: readonly KvWrite[]): Promise<void> {
    if (this.#live === this.#database) {
      const deletions = await this.#copy();
      this.#decision = [...deletions, ...notice, MOVED];
    }
    await this.#decide();
  }

  /** Makes the files the live store. Returns the deletions of the rows that were copied. */
  async #copy(): Promise<KvWrite[]> {
    await this.#removeFiles();
    const deletions: KvWrite[] = [];
    let log: FileLog | undefined;
    try {
      log = await FileLog.create(this.#files, this.#segmentBytes);
      let batch: KvWrite[] = [];
      let bytes = 0;
      for await (const [key, value] of this.#database.scan(ALL_ROWS)) {
        deletions.push({ type: 'del', key });
        batch.push({ type: 'put', key, value });
        bytes += key.length + value.length;
        if (bytes < COPY_BYTES) continue;
        await log.write(batch);
        batch = [];
        bytes = 0;
      }
      await log.write(batch);
    } catch (error) {
      await log?.close();
      await this.#removeFiles();
      throw error;
    }
    this.#live = log;
    return deletions;
  }

  /** A failed write may be on disk or not. So both stores stay equal until one succeeds. */
  async #decide(): Promise<void> {
    if (this.#decision === undefined) return;
    await this.#database.write(this.#decision, { sync: true });
    this.#decision = undefined;
  }

  async #removeFiles(): Promise<void> {
    for (const file of await this.#files.list()) await this.#files.remove(file);
  }

  async close(): Promise<void> {
    try {
      if (this.#live !== this.#database) await this.#live.close();
    } finally {
      await this.#database.close();
    }
  }
}
