import type { Part, Parts } from '../base/parts.ts';

/** The index, the trash and incomplete files are in directories of this name. */
export const STATE_DIRECTORY = '.ringfs-sync';

/** Another file system that is mounted inside a local folder. */
export interface InnerDisk {
  /** The mount point. */
  readonly path: string;
  /** Tells it from another disk at the same place. A restart of the machine keeps it. */
  readonly id: string;
}

/** What is known of a file, directory or link in a local folder. */
export interface LocalEntry {
  readonly type: 'file' | 'directory' | 'symlink';
  readonly size: number;
  /** Permission bits. With an access list, those that give no user more than the list does. */
  readonly mode: number;
  /** Last change of the content, in whole milliseconds. */
  readonly mtimeMs: number;
  /**
   * Names this state of a file. An equal stamp means that the content is equal. It also changes
   * with the attributes and the name.
   */
  readonly stamp: string;
  /**
   * False if the file has changed so recently that another change might keep the stamp. Such a
   * stamp must not be stored.
   */
  readonly settled: boolean;
  /** Of a symbolic link. */
  readonly target?: string;
  /** Absent on the disk of the folder itself. A mount point is on the disk that it shows. */
  readonly disk?: InnerDisk;
}

/** A name that cannot be synced, and why. */
export interface SkippedName {
  readonly path: string;
  readonly reason: string;
}

/** A directory entry of a kind that cannot be synced, or that cannot be examined. */
export interface Unsyncable {
  readonly type: 'unsyncable';
  readonly reason: string;
  /** Whether patterns for directories may apply. */
  readonly directory: boolean;
}

/** The entries of one directory, by name. Invalid UTF-8 in a name becomes U+FFFD. */
export type Listing<E> = ReadonlyMap<string, E | Unsyncable>;

export interface EntryAttributes {
  readonly mode: number;
  readonly mtimeMs: number;
}

export interface ReadOptions {
  /** A hole comes as zeros. */
  readonly fillsHoles?: boolean;
}

/** A complete file without a name in the folder. */
export interface StagedFile {
  readonly id: string;
}

/** The entry is not in the state that the caller expected. Nothing has changed. */
export class LocalChanged extends Error {
  override readonly name = 'LocalChanged';
  constructor(path: string) {
    super(`${path} has changed meanwhile`);
  }
}

/** The entry that a new file or link replaces. */
export interface Replaced {
  readonly stamp: string;
  /** The new file has all its content, so the trash need not keep it. */
  readonly contained?: boolean;
}

/**
 * A folder of this machine. Paths are relative to it and use `/`. The folder itself is ''.
 *
 * `expected` is the stamp of the entry that the caller has seen. If the entry is in another state,
 * the call throws LocalChanged and changes nothing. So does a path with a symbolic link among its
 * parents. All other errors are those of the operating system.
 *
 * Files and links that are removed or replaced go to a trash.
 */
export interface LocalFolder {
  list(directory: string): Promise<Listing<LocalEntry>>;
  /** `LocalEntry.settled` as of now. It holds for the stamp of a `read` that begins afterwards. */
  isSettled(mtimeMs: number): boolean;
  /**
   * Undefined if there is no regular file. Only this call follows a link at the end of the path.
   * Throws EFBIG above `bytesMax`.
   */
  readSmall(path: string, bytesMax: number): Promise<Uint8Array | undefined>;
  /**
   * The content of a file. It is durable when the last part has been read. Throws LocalChanged if
   * it changes before that.
   */
  read(path: string, expected: string, options?: ReadOptions): AsyncIterable<Part>;
  /** Up to `length` bytes of a file, in whatever state it is. The caller checks them. */
  readPart(path: string, offset: number, length: number): Promise<Uint8Array>;
  /** Stores a complete file for `path`, without a name in the folder yet. */
  stage(path: string, content: Parts, attributes: EntryAttributes): Promise<StagedFile>;
  /** Gives a staged file its name. A reader sees the old file or the new one. */
  place(file: StagedFile, path: string, old: Replaced | undefined): Promise<LocalEntry>;
  discard(file: StagedFile): Promise<void>;
  /** Throws LocalChanged if the name exists. */
  makeDirectory(path: string, mode: number): Promise<LocalEntry>;
  symlink(target: string, path: string, old: Replaced | undefined): Promise<LocalEntry>;
  /** Removes a file, a link or an empty directory. The stamp of a directory is not compared. */
  remove(path: string, expected: string): Promise<void>;
  /** Throws LocalChanged if `to` exists. Both are on one disk. */
  rename(from: string, to: string): Promise<void>;
  /** Of a file or directory. Throws LocalChanged for a symbolic link. */
  setAttributes(path: string, attributes: Partial<EntryAttributes>): Promise<void>;
  /** Makes the names in a directory survive a power failure. A directory that is gone has none. */
  persist(directory: string): Promise<void>;
}
