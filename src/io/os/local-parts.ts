import { fstatSync, read } from 'node:fs';
import { promisify } from 'node:util';
import { unless } from '../../base/errno.ts';
import { MIB } from '../../base/limits.ts';
import { Hole, type Part, type PartTarget } from '../../base/parts.ts';
import { isZeros, ZERO_CELL_BYTES } from '../../base/zeros.ts';
import type { DiskCalls } from './disk-calls.ts';
import { seek } from './file-calls.ts';

/** Local files as parts, so that a copy keeps their holes. */

/** A read waits for the device on every file system, so it uses the thread pool. */
const readAsync = promisify(read);

/** Size of one read. It is large enough that a block takes few steps. */
const READ_BYTES = MIB;
/** A shorter file has no hole that is worth a search. Many disks count no blocks for a tiny one. */
const SEARCHED_BYTES_MIN = ZERO_CELL_BYTES;
/** The unit of `st_blocks`. */
const STAT_BLOCK_BYTES = 512;

/** A file that is open for reading, with two fields of its fstat(2). */
export interface LocalFile {
  readonly fd: number;
  readonly size: number | bigint;
  readonly blocks: number | bigint;
}

export const localTarget = (disk: DiskCalls, fd: number): PartTarget => ({
  write: (offset, data) => disk.write(fd, data, offset),
  truncate: (size) => disk.ftruncate(fd, size),
});

/**
 * The content in [start, end). As with cp(1), only a file that takes less space than its size has
 * holes. If its file system cannot tell where they are, long runs of zeros count as holes.
 */
export async function* localParts(
  file: LocalFile,
  start = 0,
  end = Number.POSITIVE_INFINITY,
): AsyncGenerator<Part, void> {
  const { fd } = file;
  const size = Number(file.size);
  if (size < SEARCHED_BYTES_MIN || Number(file.blocks) * STAT_BLOCK_BYTES >= size) {
    yield* dataIn(fd, size, start, end);
  } else if (tellsHoles(fd, size)) {
    yield* soughtParts(fd, size, start, Math.min(end, size));
  } else {
    for await (const data of dataIn(fd, size, start, end)) yield* withoutZeros(data);
  }
}

/** NFS 3 and some other file systems answer that all is data. Without koffi, nothing answers. */
function tellsHoles(fd: number, size: number): boolean {
  try {
    return process.platform === 'linux' && seek(fd, 0, 'hole') < size;
  } catch {
    return false;
  }
}

/** Where the next data or hole of a local file begins. The end of the file if there is none. */
export function nextIn(fd: number, offset: number, whence: 'data' | 'hole'): number {
  try {
    return seek(fd, offset, whence);
  } catch (thrown) {
    return unless('ENXIO')(thrown) ?? fstatSync(fd).size;
  }
}

/** Ends early if the file becomes shorter. */
async function* soughtParts(
  fd: number,
  size: number,
  start: number,
  end: number,
): AsyncGenerator<Part, void> {
  for (let at = start; at < end; ) {
    const before = at;
    const dataStart = Math.min(nextIn(fd, at, 'data'), end);
    if (dataStart > at) {
      yield new Hole(dataStart - at);
      at = dataStart;
    }
    const dataEnd = at < end ? Math.min(nextIn(fd, at, 'hole'), end) : end;
    for await (const data of dataIn(fd, size, at, dataEnd)) {
      at += data.length;
      yield data;
    }
    // Without progress, a program has cut the file, or has made a hole between the two searches.
    if (at === before && fstatSync(fd).size <= at) return;
  }
}

/** The bytes in [start, end), also those of holes. Goes on beyond `size` if the file has grown. */
export async function* dataIn(
  fd: number,
  size: number,
  start: number,
  end: number,
): AsyncGenerator<Uint8Array, void> {
  for (let at = start; at < end; ) {
    // With one byte more than is left, the last read also shows the end of the file.
    const wanted = Math.min(at > size ? READ_BYTES : size - at + 1, READ_BYTES, end - at);
    const { bytesRead, buffer } = await readAsync(fd, Buffer.allocUnsafe(wanted), 0, wanted, at);
    if (bytesRead > 0) yield buffer.subarray(0, bytesRead);
    at += bytesRead;
    if (bytesRead === 0 || (at === size && bytesRead < wanted)) return;
  }
}

function* withoutZeros(data: Uint8Array): Generator<Part, void> {
  let start = 0;
  for (let at = 0; at + ZERO_CELL_BYTES <= data.length; at += ZERO_CELL_BYTES) {
    if (!isZeros(data.subarray(at, at + ZERO_CELL_BYTES))) continue;
    if (start < at) yield data.subarray(start, at);
    yield new Hole(ZERO_CELL_BYTES);
    start = at + ZERO_CELL_BYTES;
  }
  if (start < data.length) yield data.subarray(start);
}
