/**
 * Loads RocksDB's binding so that it cannot delete a database. No other module may load it.
 *
 * The binding keeps a database open if the flush at its close fails. Its files then keep the disk
 * from being unmounted, and its path cannot be opened again. Only `destroy()` ends that state. It
 * closes the files, and then deletes the folder. No check before the call makes that safe, because
 * a failed disk can return at any moment. But the binding has a variable for its own tests, with
 * which `destroy()` throws between the two steps (DBRegistry::DestroyDB in its source).
 */
import { createRequire } from 'node:module';
import { isMainThread } from 'node:worker_threads';
import type * as Binding from 'rocksdb';

/** The binding reads it once, when it is loaded. */
const NO_DELETION = 'ROCKSDB_JS_DESTROY_FAILURE';
/** Raise it together with the package. failed-close.test.ts shows whether the variable works. */
const CHECKED_VERSION = '2.18.0';

process.env[NO_DELETION] = '1';
const binding = createRequire(import.meta.url)('rocksdb') as typeof Binding;
delete process.env[NO_DELETION];

/** The `process.env` of another thread is a copy, which native code does not see. */
const cannotDelete = isMainThread && binding.versions['rocksdb-js'] === CHECKED_VERSION;

export const { RocksDatabase } = binding;

/**
 * Call it after `close()` has thrown. It closes the files, and changes no name. The rows that were
 * not flushed are in RocksDB's log. If that could be unsafe, the files stay open.
 */
export function releaseFiles(db: Pick<Binding.RocksDatabase, 'destroy'>): void {
  if (!cannotDelete) return;
  try {
    db.destroy();
  } catch {
    // It always throws.
  }
}
