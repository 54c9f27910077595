import { type FileHandle, mkdir, open, readdir, rename, rm, stat, unlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { forEachLimited } from '../../base/async.ts';
import { MIB } from '../../base/limits.ts';
import { fileSystemSpace } from '../os/disk-usage.ts';
import { ExpectedFiles } from '../os/expected-files.ts';
import { syncDirectory } from '../os/sync-directory.ts';
import { ifGone } from '../os/system-errors.ts';
import { FileWrites, openDirect } from './file-writes.ts';
import { SEGMENT_HEADER_BYTES } from './format.ts';

/** A segment file. This is an interface so that tests can make it fail. Errors have a `code`. */
export interface SegmentFile {
  /** Writes `parts` one behind the other, from `offset` on. */
  write(parts: readonly Uint8Array[], offset: number): Promise<void>;
  /** Fills `into` from `offset` on. Resolves with fewer bytes only at the end of the file. */
  read(into: Uint8Array, offset: number): Promise<number>;
  truncate(length: number): Promise<void>;
  sync(): Promise<void>;
  size(): Promise<number>;
  close(): Promise<void>;
}

export interface SegmentFiles {
  /** Absolute path of the folder. */
  readonly directory: string;
  /**
   * Numbers of all segments, in order. Creates the folder if there is none. A segment that is not
   * listed does not come back after a crash, so its deletes cannot hit a block that a start has
   * found.
   */
  list(): Promise<number[]>;
  /** A new file; fails when it exists. Its name is durable when this resolves. */
  create(segment: number): Promise<SegmentFile>;
  open(segment: number, mode: 'read' | 'append'): Promise<SegmentFile>;
  /** Bytes of the file. It is not opened. */
  size(segment: number): Promise<number>;
  /** Deletes the file, unless it is gone. After a crash, it may be there again. */
  remove(segment: number): Promise<void>;
  /** Moves a damaged file to the quarantine folder, where the store ignores it. */
  quarantine(segment: number): Promise<void>;
  /** Segments in the quarantine folder. */
  quarantined(): Promise<readonly { readonly segment: number; readonly bytes: number }[]>;
  /** Deletes the segments that have been in the quarantine folder for longer than `ageMs`. */
  expireQuarantine?(ageMs: number): Promise<void>;
  /** Bytes of the file system: in total, and available to this process. */
  space(): Promise<{ totalBytes: number; availableBytes: number }>;
}

/** Lies in the folder of the segments. */
const QUARANTINE_FOLDER = 'quarantine';
/**
 * Linux reads ahead by about the size of a large read. After a whole block that would be the next
 * block, which its reader may get from another owner. Smaller reads would cost a disk more seeks.
 */
const READ_BYTES_MAX = 1 * MIB;
const NAME = /^seg-(\d{8})\.dat$/;

function fileName(segment: number): string {
  return `seg-${String(segment).padStart(8, '0')}.dat`;
}

export const segmentPath = (directory: string, segment: number): string => join(directory, fileName(segment));

/** Opens a segment for reads, for the time of `use`. */
export async function withSegment<T>(
  files: Pick<SegmentFiles, 'open'>,
  segment: number,
  use: (file: SegmentFile) => Promise<T>,
): Promise<T> {
  const file = await files.open(segment, 'read');
  return await use(file).finally(() => file.close());
}

/** The bytes of the header of a segment. They are fewer in a shorter file. */
export async function headerBytesOf(file: SegmentFile): Promise<Uint8Array> {
  const bytes = new Uint8Array(SEGMENT_HEADER_BYTES);
  return bytes.subarray(0, await file.read(bytes, 0));
}

/** Numbers of the segments in a folder, in order. */
export async function segmentsIn(directory: string): Promise<number[]> {
  const numbers = (await readdir(directory)).flatMap((name) => NAME.exec(name)?.[1] ?? []).map(Number);
  return numbers.sort((a, b) => a - b);
}

/**
 * Segment files in a folder of the local file system. `onLost`: another program has deleted one.
 */
export function localSegmentFiles(folder: string, onLost?: (reason: string) => void): SegmentFiles {
  const directory = resolve(folder);
  const aside = join(directory, QUARANTINE_FOLDER);
  const writes = new FileWrites();
  const expected = new ExpectedFiles(directory, onLost);
  const openFile = async (segment: number, flags: 'r' | 'r+' | 'wx+'): Promise<SegmentFile> => {
    const path = segmentPath(directory, segment);
    const handle = await open(path, flags);
    return localFile(handle, flags === 'r' ? undefined : await openDirect(path), writes);
  };
  return {
    directory,
    async list() {
      await mkdir(directory, { recursive: true });
      // A disk that takes no writes still serves its blocks.
      await syncDirectory(directory).catch(() => {});
      const segments = await segmentsIn(directory);
      for (const segment of segments) expected.add(fileName(segment));
      return segments;
    },
    async create(segment) {
      const file = await openFile(segment, 'wx+');
      try {
        await syncDirectory(directory);
      } catch (error) {
        // The next attempt has the same number, and would fail if the file stayed.
        await Promise.allSettled([file.close(), unlink(segmentPath(directory, segment))]);
        throw error;
      }
      expected.add(fileName(segment));
      return file;
    },
    open: (segment, mode) => openFile(segment, mode === 'read' ? 'r' : 'r+'),
    size: async (segment) => (await stat(segmentPath(directory, segment))).size,
    async remove(segment) {
      expected.forget(fileName(segment));
      await rm(segmentPath(directory, segment), { force: true });
    },
    async quarantine(segment) {
      expected.forget(fileName(segment));
      await mkdir(aside, { recursive: true });
      await rename(segmentPath(directory, segment), segmentPath(aside, segment));
      await syncDirectory(aside);
      await syncDirectory(directory);
    },
    async quarantined() {
      const found: { segment: number; bytes: number }[] = [];
      for (const segment of await segmentsIn(aside).catch(ifGone([]))) {
        found.push({ segment, bytes: (await stat(segmentPath(aside, segment))).size });
      }
      return found;
    },
    async expireQuarantine(ageMs) {
      for (const segment of await segmentsIn(aside).catch(ifGone([]))) {
        const file = segmentPath(aside, segment);
        // The move has set this time.
        if (Date.now() - (await stat(file)).ctimeMs > ageMs) await rm(file, { force: true });
      }
    },
    space() {
      expected.check();
      return fileSystemSpace(directory);
    },
  };
}

function localFile(handle: FileHandle, direct: FileHandle | undefined, writes: FileWrites): SegmentFile {
  return {
    write: (parts, offset) => writes.write({ cached: handle, direct }, parts, offset),
    async read(into, offset) {
      let done = 0;
      while (done < into.length) {
        const length = Math.min(READ_BYTES_MAX, into.length - done);
        const { bytesRead } = await handle.read(into, done, length, offset + done);
        if (bytesRead === 0) break;
        done += bytesRead;
      }
      return done;
    },
    truncate: (length) => handle.truncate(length),
    sync: () => handle.datasync(),
    size: async () => (await handle.stat()).size,
    async close() {
      await Promise.all([handle.close(), direct?.close()]);
    },
  };
}

/** A disk orders the seeks of calls that wait together. */
const SIZES_IN_FLIGHT_MAX = 16;

/** In the order of `numbers`. */
export async function sizesOf(
  files: Pick<SegmentFiles, 'size'>,
  numbers: readonly number[],
): Promise<Map<number, number>> {
  const sizes = new Map(numbers.map((segment) => [segment, 0]));
  await forEachLimited([...sizes.keys()], SIZES_IN_FLIGHT_MAX, async (segment) =>
    sizes.set(segment, await files.size(segment)),
  );
  return sizes;
}
