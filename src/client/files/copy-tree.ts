import { TaskGroup } from '../../base/async.ts';
import type { FileType } from './file-info.ts';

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
  /** Returns false if the target had the same file already. */
  copyFile(entry: E, onBytes: (count: number) => void): Promise<boolean>;
  copyLink(entry: E): Promise<void>;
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
  const directories: E[] = [];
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
        directories.push(entry);
        sums.directories++;
      } else if (entry.type === 'file' || entry.type === 'symlink') {
        await copies.start(() => copy(entry));
      } else {
        sums.special++;
      }
      onProgress?.(sums);
    }
  } finally {
    await copies.finish();
  }
  // The deepest first: to finish a directory changes the times of none above it.
  for (const entry of directories.reverse()) await ends.finishDirectory(entry);
  return sums;
}
