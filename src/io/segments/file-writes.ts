import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { Semaphore } from '../../base/async.ts';
import { totalLength } from '../../base/bytes.ts';
import { MIB } from '../../base/limits.ts';
import { ALIGNMENT_BYTES, alignedBuffer } from '../os/aligned-buffer.ts';
import { isEnabled } from '../unstable/switches.ts';

/** Smaller writes would spend more time on waiting for the disk than they save. */
const DIRECT_BYTES_MIN = 1 * MIB;
/** Size of the aligned buffer, and so of one direct write. */
const DIRECT_BYTES_MAX = 4 * MIB;
/** Writes through the page cache that run at the same time. The thread pool runs fewer. */
const CACHED_WRITES_MAX = 64;

/** A file that is open for writing, through the page cache and past it. */
export interface WrittenFile {
  readonly cached: Pick<FileHandle, 'writev'>;
  /** Undefined if the file system has no direct I/O. */
  readonly direct: Pick<FileHandle, 'writev'> | undefined;
}

/** Opens an existing file for `WrittenFile.direct`. Never rejects. */
export function openDirect(path: string): Promise<FileHandle | undefined> {
  if (!isEnabled('direct-io')) return Promise.resolve(undefined);
  return open(path, constants.O_WRONLY | constants.O_DIRECT).catch(() => undefined);
}

/**
 * Appends to the files of one store. Large writes bypass the page cache (O_DIRECT in open(2)). That
 * spares the kernel a new page for each 4 KiB, and keeps a stream from displacing cached blocks.
 * Only the unaligned ends of such a write go through the cache.
 *
 * The kernel keeps both kinds of writes coherent only if they do not run at the same time. So a
 * large write runs alone, in the order of the calls. It then lies beyond the end of the file, where
 * no reader can bring pages into the cache. Neither kind is durable before fdatasync.
 */
export class FileWrites {
  readonly #turns = new Semaphore(CACHED_WRITES_MAX);
  /** Null: not allocated yet. Undefined: direct I/O does not work here. */
  #aligned: Uint8Array | null | undefined = null;

  /** Writes `parts` one behind the other, from `offset` on. Rejects with the system's error. */
  write(file: WrittenFile, parts: readonly Uint8Array[], offset: number): Promise<void> {
    const { cached, direct } = file;
    if (direct === undefined || this.#aligned === undefined || totalLength(parts) < DIRECT_BYTES_MIN) {
      return this.#turns.run(() => writeAll(cached, parts, offset));
    }
    return this.#turns.run(() => this.#writeLarge(cached, direct, parts, offset), CACHED_WRITES_MAX);
  }

  async #writeLarge(
    cached: WrittenFile['cached'],
    direct: WrittenFile['cached'],
    parts: readonly Uint8Array[],
    offset: number,
  ): Promise<void> {
    if (this.#aligned === null) this.#aligned = alignedBuffer(DIRECT_BYTES_MAX);
    const total = totalLength(parts);
    let done = (ALIGNMENT_BYTES - (offset % ALIGNMENT_BYTES)) % ALIGNMENT_BYTES;
    await writeAll(cached, slice(parts, 0, done), offset);
    while (this.#aligned !== undefined && total - done >= ALIGNMENT_BYTES) {
      const length = Math.min(DIRECT_BYTES_MAX, total - done - ((total - done) % ALIGNMENT_BYTES));
      const data = joinInto(this.#aligned, slice(parts, done, done + length));
      try {
        const { bytesWritten } = await direct.writev([data], offset + done);
        done += bytesWritten;
        if (bytesWritten < length) break;
      } catch (error) {
        // The file system needs another alignment.
        if ((error as NodeJS.ErrnoException).code !== 'EINVAL') throw error;
        this.#aligned = undefined;
      }
    }
    await writeAll(cached, slice(parts, done, total), offset + done);
  }
}

/** Usually one writev. After a short write, the next one reports the reason, such as ENOSPC. */
async function writeAll(
  handle: WrittenFile['cached'],
  parts: readonly Uint8Array[],
  offset: number,
): Promise<void> {
  const total = totalLength(parts);
  for (let done = 0; done < total; ) {
    done += (await handle.writev(slice(parts, done, total), offset + done)).bytesWritten;
  }
}

/** The bytes [from, to) of `parts`, as views. None is empty. */
function slice(parts: readonly Uint8Array[], from: number, to: number): Uint8Array[] {
  const out: Uint8Array[] = [];
  let start = 0;
  for (const part of parts) {
    const view = part.subarray(Math.max(0, from - start), Math.max(0, to - start));
    if (view.length > 0) out.push(view);
    start += part.length;
  }
  return out;
}

function joinInto(buffer: Uint8Array, parts: readonly Uint8Array[]): Uint8Array {
  let end = 0;
  for (const part of parts) {
    buffer.set(part, end);
    end += part.length;
  }
  return buffer.subarray(0, end);
}
