import type { KvRange, KvStore, KvWrite } from '../../ports/kv-store.ts';
import type { LogDamage, LogKv } from '../../ports/meta-storage.ts';
import { FileLog } from '../wal/file-log.ts';
import type { LogFiles } from '../wal/files.ts';

/** This row of the database says that the log is in the files. Without it, they do not count. */
const MOVED_KEY = Uint8Array.of(0xff);
const MOVED: KvWrite = { type: 'put', key: MOVED_KEY, value: Uint8Array.of(1) };
const ALL_ROWS: KvRange = { gte: Uint8Array.of(0), lt: MOVED_KEY };
/** Bytes of rows in one write of the move. */
const COPY_BYTES = 512 * 1024;

type KvPut = Extract<KvWrite, { type: 'put' }>;

interface LogPlace {
  readonly database: KvStore;
  readonly files: LogFiles;
  readonly segmentBytes: number;
}

/** The database stays open, because its lock keeps other processes out of the files. */
class LockedLog extends FileLog implements LogKv {
  readonly damage: LogDamage = this;
  readonly #database: KvStore;

  constructor({ database, files, segmentBytes }: LogPlace) {
    super(files, segmentBytes);
    this.#database = database;
  }

  override close(): Promise<void> {
    return super.close().finally(() => this.#database.close());
  }
}

/**
 * Opens the Raft log, which RingFS 0.1.0 kept in the database. Takes the database over.
 *
 * - `move`: rows of the database move to the files first. One synced write decides that.
 * - `create`: an empty database gets a log in the files too.
 * - `keep`: the log is used where it is.
 */
export async function openLogIn(place: LogPlace, mode: 'move' | 'create' | 'keep'): Promise<LogKv> {
  const { database } = place;
  try {
    if ((await database.get(MOVED_KEY)) !== undefined) {
      // The former process may have died before its decision was synced.
      if (mode !== 'keep') await database.write([MOVED], { sync: true });
      return new LockedLog(place);
    }
    if (mode === 'keep') return database;
    const rows: KvPut[] = [];
    for await (const [key, value] of database.scan(ALL_ROWS)) rows.push({ type: 'put', key, value });
    // The database was lost, and the files may be the only copy of the log.
    if (rows.length === 0 && mode === 'move') return database;
    await copy(rows, place);
    const deletions = rows.map(({ key }): KvWrite => ({ type: 'del', key }));
    await database.write([...deletions, MOVED], { sync: true });
    return new LockedLog(place);
  } catch (error) {
    await database.close();
    throw error;
  }
}

async function copy(rows: readonly KvPut[], { files, segmentBytes }: LogPlace): Promise<void> {
  for (const file of await files.list()) await files.remove(file);
  const log = await FileLog.create(files, segmentBytes);
  try {
    let batch: KvWrite[] = [];
    let bytes = 0;
    for (const row of rows) {
      batch.push(row);
      bytes += row.key.length + row.value.length;
      if (bytes < COPY_BYTES) continue;
      await log.write(batch);
      batch = [];
      bytes = 0;
    }
    await log.write(batch);
  } finally {
    await log.close();
  }
}
