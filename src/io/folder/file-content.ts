import { type BigIntStats, constants, fdatasync, fsync, read, rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { utimesSeconds } from '../../base/instant.ts';
import { type Part, type Parts, writeParts } from '../../base/parts.ts';
import type { EntryAttributes, ReadOptions } from '../../ports/local-folder.ts';
import type { DiskCalls } from '../os/disk-calls.ts';
import { dataIn, localParts, localTarget } from '../os/local-parts.ts';
import { unlessCode } from '../os/system-errors.ts';

/** These calls wait for the device on every file system, so they use the thread pool. */
const readAsync = promisify(read);
const fsyncAsync = promisify(fsync);
const fdatasyncAsync = promisify(fdatasync);

/** A pipe may have taken the place of a file. Opening it must not wait for a writer. */
export const READ = constants.O_RDONLY | constants.O_NONBLOCK;

/** Answers of file systems that have nothing to sync, or no way to do it. */
export const CANNOT_SYNC = ['EINVAL', 'EROFS', 'ENOSYS', 'ENOTSUP'];

/** `check` gets the state of the file before the first read and after the last one. */
export async function* readDurably(
  disk: DiskCalls,
  file: string,
  { fillsHoles = false }: ReadOptions,
  check: (stats: BigIntStats) => void,
): AsyncGenerator<Part, void> {
  const descriptor = await disk.open(file, READ | constants.O_NOFOLLOW);
  try {
    const stats = await disk.fstat(descriptor);
    check(stats);
    const { size, blocks } = stats;
    yield* fillsHoles
      ? dataIn(descriptor, Number(size), 0, Number.POSITIVE_INFINITY)
      : localParts({ fd: descriptor, size, blocks });
    check(await disk.fstat(descriptor));
    // After a power failure, an emptied file would look like a change, and replace the good copy.
    await fdatasyncAsync(descriptor).catch(unlessCode(...CANNOT_SYNC));
  } finally {
    await disk.close(descriptor);
  }
}

export async function readRange(
  disk: DiskCalls,
  file: string,
  offset: number,
  length: number,
): Promise<Uint8Array> {
  const descriptor = await disk.open(file, READ | constants.O_NOFOLLOW);
  try {
    const { bytesRead, buffer } = await readAsync(descriptor, Buffer.allocUnsafe(length), 0, length, offset);
    return buffer.subarray(0, bytesRead);
  } finally {
    await disk.close(descriptor);
  }
}

/** Creates a file. A failure leaves nothing behind. */
export async function writeDurably(
  disk: DiskCalls,
  file: string,
  content: Parts,
  { mode, mtimeMs }: EntryAttributes,
): Promise<void> {
  const descriptor = await disk.open(file, 'wx', 0o600);
  try {
    await writeParts(localTarget(disk, descriptor), content);
    await disk.fchmod(descriptor, mode);
    await disk.futimes(descriptor, utimesSeconds(mtimeMs), utimesSeconds(mtimeMs));
    // Otherwise, a power failure could leave an empty file, which would look like a change.
    await fsyncAsync(descriptor);
  } catch (thrown) {
    rmSync(file, { force: true });
    throw thrown;
  } finally {
    await disk.close(descriptor);
  }
}
