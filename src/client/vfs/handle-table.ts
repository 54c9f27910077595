import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import type { FileHandle } from '../../ports/file-system.ts';
import type { DirectoryPositions } from './directory-positions.ts';
import type { InodeState } from './inode-state.ts';
import { VFS_HANDLES_MAX } from './limits.ts';
import type { ReadAhead } from './read-ahead.ts';
import type { DirectoryStream } from './readdir.ts';

export interface OpenFile {
  readonly state: InodeState;
  readonly append: boolean;
  readonly writable: boolean;
  /** The user that has opened it. Unless that is root, writes clear the setuid and setgid bits. */
  readonly uid: number;
  /** The thread that has opened it. */
  readonly opener: number;
  /** It is open for reading and writing, as a map needs it that changes the file. */
  readonly mappable: boolean;
  /** One of its descriptors was closed. The kernel does not tell whether that was the last one. */
  wasClosed: boolean;
  readonly readAhead: ReadAhead;
  /** The inode's `errorSequence` at the last report through this handle. */
  errorSeen: number;
  /**
   * Locks that were taken through this handle were lost without being released. All further writes
   * through it fail.
   */
  locksLost: boolean;
  /** What the log has told of its pages beyond a quota. */
  overQuota?: 'accepted' | 'lost';
}

export interface OpenDirectory {
  readonly ino: Ino;
  readonly stream: DirectoryStream;
  readonly positions: DirectoryPositions;
  /** Of a change in the directory, until fsync(2) of this handle has reported it. */
  loss?: FsError | undefined;
}

export const staleError = (): FsError =>
  new FsError('ESTALE', 'the file was open while the cluster was recovered');

export const locksLostError = (): FsError => new FsError('EIO', 'locks of this descriptor were lost');

/** The open files and directories, by handle. */
export class HandleTable {
  readonly #files = new Map<FileHandle, OpenFile>();
  readonly #directories = new Map<FileHandle, OpenDirectory>();
  /** Number of handles of each open directory. */
  readonly #openDirectories = new Map<Ino, number>();
  #next = 1;

  get size(): number {
    return this.#files.size + this.#directories.size;
  }

  addFile(file: OpenFile): FileHandle {
    this.#files.set(this.#allocate(), file);
    return this.#next++;
  }

  addDirectory(directory: OpenDirectory): FileHandle {
    this.#directories.set(this.#allocate(), directory);
    this.#openDirectories.set(directory.ino, (this.#openDirectories.get(directory.ino) ?? 0) + 1);
    return this.#next++;
  }

  #allocate(): FileHandle {
    this.checkRoom();
    return this.#next;
  }

  /** Throws ENFILE if the table is full. */
  checkRoom(): void {
    if (this.size >= VFS_HANDLES_MAX) throw new FsError('ENFILE');
  }

  /** Throws EBADF, and ESTALE if the file was open during a recovery. */
  file(handle: FileHandle): OpenFile {
    const file = this.fileToClose(handle);
    if (file.state.stale) throw staleError();
    return file;
  }

  /** Like `file`, also for a stale one. */
  fileToClose(handle: FileHandle): OpenFile {
    const file = this.#files.get(handle);
    if (!file) throw new FsError('EBADF', 'no such file handle');
    return file;
  }

  /** Like `file`, but undefined after the handle was released. */
  openFile(handle: FileHandle): OpenFile | undefined {
    return this.#files.get(handle);
  }

  filesOf(ino: Ino): OpenFile[] {
    return [...this.#files.values()].filter(({ state }) => state.ino === ino);
  }

  directory(handle: FileHandle): OpenDirectory {
    const directory = this.#directories.get(handle);
    if (!directory) throw new FsError('EBADF', 'no such directory handle');
    return directory;
  }

  removeFile(handle: FileHandle): OpenFile {
    const file = this.fileToClose(handle);
    this.#files.delete(handle);
    file.readAhead.close();
    return file;
  }

  removeDirectory(handle: FileHandle): OpenDirectory {
    const directory = this.directory(handle);
    const { ino } = directory;
    this.#directories.delete(handle);
    const left = (this.#openDirectories.get(ino) ?? 1) - 1;
    if (left > 0) this.#openDirectories.set(ino, left);
    else this.#openDirectories.delete(ino);
    return directory;
  }

  directoriesOf(ino: Ino): OpenDirectory[] {
    return this.hasOpenDirectory(ino)
      ? [...this.#directories.values()].filter((each) => each.ino === ino)
      : [];
  }

  hasOpenDirectory(ino: Ino): boolean {
    return this.#openDirectories.has(ino);
  }
}
