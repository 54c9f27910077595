import { closeSync, constants, openSync, renameSync } from 'node:fs';
import path from 'node:path';
import type { RocksDatabase } from 'rocksdb';

/**
 * The binding keeps a database open if the flush at its close fails. Its files then keep the disk
 * from being unmounted, and its path cannot be opened again. Only `destroy()` ends that state. So
 * `destroy()` is called where it finds nothing to delete: while the folder has another name, or
 * while the disk refuses all changes. The rows that were not flushed are in RocksDB's log.
 */

type Database = Pick<RocksDatabase, 'destroy'>;

/** By directory. */
const unreleased = new Map<string, Database>();

const asideOf = (directory: string): string => `${directory}.closing`;

/** Call after `close()` has thrown. With `atOnce`, it lets go of the files now if that is safe. */
export function noteFailedClose(directory: string, db: Database, atOnce: boolean): void {
  unreleased.set(directory, db);
  if (!atOnce || succeeds(() => release(directory, db))) return;
  // DestroyDB opens this file before it deletes any.
  const lock = (): void =>
    closeSync(openSync(path.join(directory, 'LOCK'), constants.O_RDWR | constants.O_CREAT));
  // It fails, but closes the files. The path stays blocked until `release`.
  if (!succeeds(lock)) succeeds(() => db.destroy());
}

/** Call before a database is opened. `directory` must exist. Throws errors of the disk. */
export function endFailedClose(directory: string): void {
  // A crash has interrupted `release`. This replaces only an empty folder.
  succeeds(() => renameSync(asideOf(directory), directory));
  const db = unreleased.get(directory);
  if (db !== undefined) release(directory, db);
}

function release(directory: string, db: Database): void {
  renameSync(directory, asideOf(directory));
  try {
    db.destroy();
    unreleased.delete(directory);
  } finally {
    renameSync(asideOf(directory), directory);
  }
}

function succeeds(action: () => void): boolean {
  try {
    action();
    return true;
  } catch {
    return false;
  }
}
