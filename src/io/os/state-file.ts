import { renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncDirectory, syncDirectorySync } from './sync-directory.ts';

/**
 * The only writer of small state files. A draft takes the name of the file, so a reader finds the
 * old content or the new one. The umask applies to each mode. All errors are those of node:fs.
 */

const DEFAULT_MODE = 0o666;

/** A crash or a failure can leave this file. The next write replaces it. */
export const draftOf = (file: string): string => `${file}.tmp`;

/** Durable when it resolves. Two writes of one file must not overlap. */
export async function writeStateFile(file: string, text: string, mode: number = DEFAULT_MODE): Promise<void> {
  await writeFile(draftOf(file), text, { mode, flush: true });
  await rename(draftOf(file), file);
  await syncDirectory(dirname(file));
}

/** Like `writeStateFile`, for callers that must not let the event loop run meanwhile. */
export function writeStateFileSync(
  file: string,
  content: string | Uint8Array,
  mode: number = DEFAULT_MODE,
): void {
  writeFileSync(draftOf(file), content, { mode, flush: true });
  renameSync(draftOf(file), file);
  syncDirectorySync(dirname(file));
}

/**
 * For a record that a restart of the machine makes useless. It syncs nothing, and several processes
 * may call it. On a full file system, it overwrites the file in place, and pads it with spaces.
 */
export function rewriteFile(file: string, text: string, mode: number = DEFAULT_MODE): void {
  const next = draftOf(`${file}.${process.pid}`);
  try {
    writeFileSync(next, text, { mode });
    renameSync(next, file);
  } catch (error) {
    rmSync(next, { force: true });
    const old = statSync(file, { throwIfNoEntry: false });
    if (old === undefined) throw error;
    writeFileSync(file, text + ' '.repeat(Math.max(0, old.size - Buffer.byteLength(text))), { flag: 'r+' });
  }
}
