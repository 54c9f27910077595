import { count } from '../../base/counts.ts';
import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import type { FileHandle } from '../../ports/file-system.ts';
import type { Call } from '../../ports/intents.ts';
import type { IntentLog } from '../state/intent-log.ts';
import type { HandleIntent } from '../state/kinds.ts';
import type { Inherited } from '../state/table.ts';
import type { InodeState } from './inode-state.ts';
import { VFS_HANDLES_MAX } from './limits.ts';
import type { OpenDirectory, OpenFile } from './open-file.ts';
import { HandleRecords } from './takeover/handle-records.ts';

export const staleError = (): FsError =>
  new FsError('ESTALE', 'the file was open while the cluster was recovered');

export const locksLostError = (): FsError => new FsError('EIO', 'locks of this descriptor were lost');

/** The open files and directories, by handle. */
export class HandleTable {
  readonly #files = new Map<FileHandle, OpenFile>();
  readonly #directories = new Map<FileHandle, OpenDirectory>();
  /** Number of handles of each open directory. */
  readonly #openDirectories = new Map<Ino, number>();
  /** Undefined without an intent log. */
  readonly records: HandleRecords | undefined;
  /** The handles of an earlier worker whose open may have had no reply. */
  readonly #openedBy = new Map<Call, FileHandle>();
  #next: FileHandle;

  constructor(intents?: IntentLog) {
    this.records = intents && new HandleRecords(intents);
    // A repeated RELEASE must not meet a new handle of the same number.
    this.#next = intents?.nextId ?? 1;
  }

  get size(): number {
    return this.#files.size + this.#directories.size;
  }

  /** Throws ENFILE. */
  add(open: OpenFile | OpenDirectory, call?: Call): FileHandle {
    this.checkRoom();
    this.records?.add(this.#next, open, call);
    this.#enter(this.#next, open);
    return this.#next++;
  }

  inherit(open: OpenFile | OpenDirectory, inherited: Inherited<HandleIntent>, call: Call | undefined): void {
    const { handle } = inherited.value;
    this.records?.keep(open, inherited);
    this.#enter(handle, open);
    if (call !== undefined) this.#openedBy.set(call, handle);
  }

  /**
   * The handle that an earlier worker has made for the call, if it is one of `ino`. It is returned
   * once.
   */
  takeOpenedBy(call: Call | undefined, ino?: Ino): FileHandle | undefined {
    const handle = call?.isInherited === true ? this.#openedBy.get(call) : undefined;
    if (handle === undefined) return undefined;
    const state = this.#files.get(handle)?.state;
    if (ino !== undefined && (state?.ino !== ino || state.stale)) return undefined;
    this.#openedBy.delete(call!);
    return handle;
  }

  #enter(handle: FileHandle, open: OpenFile | OpenDirectory): void {
    if ('state' in open) this.#files.set(handle, open);
    else {
      this.#directories.set(handle, open);
      count(this.#openDirectories, open.ino, 1);
    }
  }

  /** The inodes whose pages a program may have changed in a map. */
  mappableStates(): Set<InodeState> {
    return new Set([...this.#files.values()].filter(({ mappable }) => mappable).map(({ state }) => state));
  }

  /** The file refuses writes and locks from now on. */
  loseLocks(file: OpenFile): void {
    file.locksLost = true;
    this.records?.failed(file.state.ino);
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
    this.records?.remove(handle);
    file.readAhead.close();
    return file;
  }

  removeDirectory(handle: FileHandle): OpenDirectory {
    const directory = this.directory(handle);
    const { ino } = directory;
    this.#directories.delete(handle);
    this.records?.remove(handle);
    count(this.#openDirectories, ino, -1);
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
