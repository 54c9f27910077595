/**
 * After a failed close, RingFS 0.4.0 renamed a database to `NAME.closing`, and back. A crash or
 * another error of the disk left it under that name. A later start may have made an empty database
 * in its place.
 */
import { readdir, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import { syncDirectory } from '../os/sync-directory.ts';
import { ifGone } from '../os/system-errors.ts';
import { openRocksKv } from './rocks-kv.ts';

export const CLOSING = '.closing';
/** No store has a key that is so long and so high. */
const FIRST_ROW = { gte: Uint8Array.of(0), lt: new Uint8Array(64).fill(0xff), limit: 1 };

/**
 * Gives each such database in `parent` its name back, unless another one with rows has that name.
 * Call it before any of them is opened. Throws errors of the disk.
 */
export async function finishInterruptedCloses(parent: string): Promise<void> {
  for (const name of (await readdir(parent)).filter((each) => each.endsWith(CLOSING))) {
    const directory = path.join(parent, name.slice(0, -CLOSING.length));
    if (await hasRows(directory)) continue;
    await rm(directory, { recursive: true, force: true });
    await rename(path.join(parent, name), directory);
    await syncDirectory(parent);
  }
}

async function hasRows(directory: string): Promise<boolean> {
  const files = await readdir(directory).catch(ifGone([]));
  // RocksDB writes rows only to logs and tables.
  if (!files.some((file) => /\.(log|sst)$/.test(file))) return false;
  const kv = await openRocksKv(directory);
  try {
    for await (const _ of kv.scan(FIRST_ROW)) return true;
    return false;
  } finally {
    await kv.close();
  }
}
