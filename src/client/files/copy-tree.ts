import { forEachLimited, TaskGroup } from '../../base/async.ts';
import type { FileType } from './file-info.ts';
import { WRITES_IN_FLIGHT_MAX } from './limits.ts';

/** So many small files take the memory of one block of a large file. */
const SMALL_FILES_PER_FILE = 16;

/** An entry of a tree that is copied. */
export interface SourceEntry {
  /** From the root of the copied tree: empty for the root itself, otherwise `/a/b`. */
  readonly path: Uint8Array;
  readonly type: FileType;
  readonly size: number;
}

/** The two ends of a copy. Each may be a cluster or a local disk. */
export interface CopyEnds<E extends Pick<SourceEntry, 'type'>> {
  /** The root, and everything below it. Each directory is made before the next entry is read. */
  entries(): AsyncIterable<E>;
  /** Accepts an existing directory. */
  makeDirectory(entry: E): Promise<void>;
  /** Gives a directory its mode and times, after its entries are complete. */
  finishDirectory(entry: E): Promise<void>;
  /** The number of directories above this one in the copy. Those of one depth finish together. */
  depthOf?(entry: E): number;
  /** Returns false if the target had the same file already. */
  copyFile(entry: E, onBytes: (count: number) => void): Promise<boolean>;
  copyLink(entry: E): Promise<void>;
  /** Whether the copy of a file shares its commit with others. Many of those run at a time. */
  isSmall?(entry: E): boolean;
}

export interface CopySums {
  /** Files and links, including those of `unchanged`. */
  files: number;
  bytes: number;
  directories: number;
  /** Files that the target had already. */
  unchanged: number;
  /** Devices, sockets and pipes. They are not copied. */
  special: number;
  failed: number;
}

export interface CopyTreeOptions<E> {
  /** Files that are copied at the same time. */
  readonly filesAtOnce: number;
  readonly onProgress?: (sums: Readonly<CopySums>) => void;
  /** Gets each file that could not be copied. Without it, the first such file ends the copy. */
  readonly onFailure?: (entry: E, error: unknown) => void;
}

/**
 * Copies a tree: directories in order, files and links several at a time. A directory that cannot
 * be made ends the copy, because nothing below it could be copied.
 */
export async function copyTree<E extends Pick<SourceEntry, 'type'>>(
  ends: CopyEnds<E>,
  { filesAtOnce, onProgress, onFailure }: CopyTreeOptions<E>,
): Promise<CopySums> {
  const sums: CopySums = { files: 0, bytes: 0, directories: 0, unchanged: 0, special: 0, failed: 0 };
  const copies = new TaskGroup(filesAtOnce);
  const small = new TaskGroup(Math.min(filesAtOnce * SMALL_FILES_PER_FILE, 2 * WRITES_IN_FLIGHT_MAX));
  /** By depth. If the ends tell none, each directory has a level of its own. */
  const directories: E[][] = [];
  const copy = async (entry: E): Promise<void> => {
    try {
      if (entry.type === 'symlink') await ends.copyLink(entry);
      else if (!(await ends.copyFile(entry, (count) => (sums.bytes += count)))) sums.unchanged++;
      sums.files++;
    } catch (error) {
      if (onFailure === undefined) throw error;
      sums.failed++;
      onFailure(entry, error);
    }
    onProgress?.(sums);
  };
  try {
    for await (const entry of ends.entries()) {
      if (entry.type === 'directory') {
        await ends.makeDirectory(entry);
        const depth = ends.depthOf?.(entry) ?? directories.length;
        directories[depth] ??= [];
        directories[depth].push(entry);
        sums.directories++;
      } else if (entry.type === 'file' || entry.type === 'symlink') {
        await (ends.isSmall?.(entry) === true ? small : copies).start(() => copy(entry));
      } else {
        sums.special++;
      }
      onProgress?.(sums);
    }
  } finally {
    await copies.finish().finally(() => small.finish());
  }
  // The deepest first, because a finished directory may let nobody in.
  for (const level of directories.reverse()) {
    await forEachLimited(level, filesAtOnce, (entry) => ends.finishDirectory(entry));
  }
  return sums;
}
