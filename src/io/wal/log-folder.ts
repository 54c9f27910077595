import { constants, write, writeSync } from 'node:fs';
import { type FileHandle, mkdir, open, readdir, readFile, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { MIB } from '../../base/limits.ts';
import { ALIGNMENT_BYTES, alignedBuffer } from '../os/aligned-buffer.ts';
import { ExpectedFiles } from '../os/expected-files.ts';
import { syncDirectory } from '../os/sync-directory.ts';
import { ifGone } from '../os/system-errors.ts';
import { isEnabled } from '../unstable/switches.ts';
import type { LogFile, LogFiles } from './files.ts';

const FILE_NAME = /^([1-9]\d*)\.wal$/;
/** A longer record takes several writes. */
const WRITE_BYTES_MAX = 2 * MIB;
const ZEROS_BYTES = 256 * 1024;
/** A write may block the event loop if it is this short, and if recent writes were this fast. */
const BLOCKING_BYTES_MAX = 64 * 1024;
const BLOCKING_MS_MAX = 1.5;
/** The weight of a write in the mean duration. */
const WEIGHT = 1 / 8;

/** The files of a log in a folder, which is made with its first file. */
export class LogFolder implements LogFiles {
  readonly location: string;
  readonly expected: ExpectedFiles;
  #buffer: Uint8Array | undefined;

  /** `onLost`: another program has deleted a file that this log has written to. */
  constructor(directory: string, onLost?: (reason: string) => void) {
    this.location = directory;
    this.expected = new ExpectedFiles(directory, onLost);
  }

  async list(): Promise<readonly number[]> {
    const names = await readdir(this.location).catch(ifGone([]));
    return names.flatMap((name) => FILE_NAME.exec(name)?.slice(1).map(Number) ?? []);
  }

  read(file: number): Promise<Uint8Array> {
    return readFile(this.#path(file));
  }

  async create(file: number, bytes: number): Promise<void> {
    await mkdir(this.location, { recursive: true });
    const handle = await open(this.#path(file), 'w', 0o600);
    try {
      const zeros = new Uint8Array(Math.min(bytes, ZEROS_BYTES));
      for (let done = 0; done < bytes; ) done += (await handle.write(zeros)).bytesWritten;
      await handle.sync();
    } finally {
      await handle.close();
    }
    await syncDirectory(this.location);
    await syncDirectory(dirname(this.location));
  }

  async open(file: number): Promise<LogFile> {
    this.#buffer ??= alignedBuffer(WRITE_BYTES_MAX) ?? new Uint8Array(WRITE_BYTES_MAX);
    const path = this.#path(file);
    this.expected.add(basename(path));
    const flags = constants.O_RDWR | constants.O_DSYNC;
    const direct = isEnabled('direct-io')
      ? await open(path, flags | constants.O_DIRECT).catch(() => undefined)
      : undefined;
    // A file system may refuse direct I/O only at the first call, or need another alignment.
    const works = await direct?.read(this.#buffer, 0, ALIGNMENT_BYTES, 0).then(
      ({ bytesRead }) => bytesRead > 0,
      () => false,
    );
    if (direct !== undefined && works === true) return new SyncedFile(direct, this.#buffer);
    await direct?.close();
    return new SyncedFile(await open(path, flags), this.#buffer);
  }

  remove(file: number): Promise<void> {
    this.expected.forget(basename(this.#path(file)));
    return rm(this.#path(file), { force: true });
  }

  #path(file: number): string {
    return join(this.location, `${file}.wal`);
  }
}

const floorBlock = (offset: number): number => offset - (offset % ALIGNMENT_BYTES);

/**
 * Writes whole blocks, with O_DSYNC and if possible past the page cache. The bytes before a record
 * in its first block are written again as they are, so a torn write does not change them.
 */
class SyncedFile implements LogFile {
  readonly #handle: FileHandle;
  /** Shared by the files of a log, which has one write at a time. */
  readonly #buffer: Uint8Array;
  /** The start of the block in which the last write has ended, at `#end`. */
  readonly #tail = new Uint8Array(ALIGNMENT_BYTES);
  #end = 0;
  #meanMs = BLOCKING_MS_MAX;

  constructor(handle: FileHandle, buffer: Uint8Array) {
    this.#handle = handle;
    this.#buffer = buffer;
  }

  async write(bytes: Uint8Array, offset: number, mayBlock = false): Promise<void> {
    if (offset !== this.#end) await this.#seek(offset);
    const buffer = this.#buffer;
    const blocks = mayBlock && bytes.length <= BLOCKING_BYTES_MAX && this.#meanMs < BLOCKING_MS_MAX;
    const startMs = performance.now();
    for (let done = 0; done < bytes.length; ) {
      const start = floorBlock(this.#end);
      const kept = this.#end - start;
      const part = bytes.subarray(done, done + buffer.length - kept);
      const used = kept + part.length;
      const length = floorBlock(used + ALIGNMENT_BYTES - 1);
      buffer.set(this.#tail);
      buffer.set(part, kept);
      buffer.fill(0, used, length);
      // After a short write, the next one reports the reason, such as ENOSPC.
      for (let at = 0; at < length; ) {
        at += blocks
          ? writeSync(this.#handle.fd, buffer, at, length - at, start + at)
          : await this.#writeBlocks(at, length - at, start + at);
      }
      this.#tail.set(buffer.subarray(floorBlock(used), used));
      this.#end += part.length;
      done += part.length;
    }
    this.#meanMs += WEIGHT * (performance.now() - startMs - this.#meanMs);
  }

  #writeBlocks(at: number, length: number, position: number): Promise<number> {
    return new Promise((resolve, reject) => {
      write(this.#handle.fd, this.#buffer, at, length, position, (error, count) =>
        error === null ? resolve(count) : reject(error),
      );
    });
  }

  async #seek(offset: number): Promise<void> {
    const start = floorBlock(offset);
    const { bytesRead } = await this.#handle.read(this.#buffer, 0, ALIGNMENT_BYTES, start);
    if (start + bytesRead < offset) throw new Error('a file of the log has become shorter');
    this.#tail.set(this.#buffer.subarray(0, ALIGNMENT_BYTES));
    this.#end = offset;
  }

  close(): Promise<void> {
    return this.#handle.close();
  }
}
