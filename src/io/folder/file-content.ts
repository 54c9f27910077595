import { type BigIntStats, constants, fdatasync, fsync, read, rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { utimesSeconds } from '../../base/instant.ts';
import type { EntryAttributes } from '../../ports/local-folder.ts';
import { FOLDER_READ_BYTES } from '../limits.ts';
import type { DiskCalls } from '../os/disk-calls.ts';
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
  check: (stats: BigIntStats) => void,
): AsyncGenerator<Uint8Array, void> {
  const descriptor = await disk.open(file, READ | constants.O_NOFOLLOW);
  try {
    const stats = await disk.fstat(descriptor);
    check(stats);
    for (let left = Number(stats.size); ; ) {
      // With one byte more than is left, the last read also shows the end of the file.
      const wanted = left < 0 ? FOLDER_READ_BYTES : Math.min(left + 1, FOLDER_READ_BYTES);
      const { bytesRead, buffer } = await readAsync(descriptor, Buffer.allocUnsafe(wanted), 0, wanted, null);
      if (bytesRead > 0) yield buffer.subarray(0, bytesRead);
      left -= bytesRead;
      if (bytesRead === 0 || (left === 0 && bytesRead < wanted)) break;
    }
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
  content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  { mode, mtimeMs }: EntryAttributes,
): Promise<void> {
  const descriptor = await disk.open(file, 'wx', 0o600);
  try {
    for await (const data of content) await disk.write(descriptor, data);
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
