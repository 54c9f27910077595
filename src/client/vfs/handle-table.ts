import { assert } from '../../base/assert.ts';
import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { SetMap } from '../../base/set-map.ts';
import type { FileHandle } from '../../ports/file-system.ts';
import type { Call } from '../../ports/intents.ts';
import { type Durable, durable } from '../state/durable.ts';
import type { IntentLog } from '../state/intent-log.ts';
import type { HandleIntent } from '../state/kinds.ts';
import { VFS_HANDLES_MAX } from './limits.ts';
import { type OpenDirectory, OpenFile } from './open-file.ts';

export const staleError = (): FsError =>
  new FsError('ESTALE', 'the file was open while the cluster was recovered');

export const locksLostError = (): FsError => new FsError('EIO', 'locks of this descriptor were lost');

/** The open files and directories, by handle. */
export class HandleTable {
  readonly #files = new Map<FileHandle, OpenFile>();
  readonly #directories = new Map<FileHandle, OpenDirectory>();
  readonly directoriesByIno = new SetMap<Ino, OpenDirectory>();
  readonly #intents: IntentLog | undefined;
  /** The handles of an earlier worker whose open may have had no reply. */
  readonly #openedBy = new Map<Call, FileHandle>();
  #next: FileHandle;

  constructor(intents?: IntentLog) {
    this.#intents = intents;
    // A repeated RELEASE must not meet a new handle of the same number.
    this.#next = intents?.nextId ?? 1;
  }

  get size(): number {
    return this.#files.size + this.#directories.size;
  }

  /** Gives a new handle its number and its record. `add` must follow. Throws ENFILE. */
  record(fields: Partial<HandleIntent>): Durable<'HANDLE'> {
    this.checkRoom();
    return durable(this.#intents, 'HANDLE', fields).update({ handle: this.#next++ });
  }

  /** `inheritedCall` has opened it in an earlier worker. */
  add(open: OpenFile | OpenDirectory, inheritedCall?: Call): FileHandle {
    const { handle } = open.saved;
    assert(handle < this.#next && !this.#files.has(handle), 'the number of a handle is used once');
    if (inheritedCall !== undefined) this.#openedBy.set(inheritedCall, handle);
    if (open instanceof OpenFile) {
      this.#files.set(handle, open);
      open.state.files.add(open);
    } else {
      this.#directories.set(handle, open);
      this.directoriesByIno.add(open.ino, open);
    }
    return handle;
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

  directory(handle: FileHandle): OpenDirectory {
    const directory = this.#directories.get(handle);
    if (!directory) throw new FsError('EBADF', 'no such directory handle');
    return directory;
  }

  removeFile(handle: FileHandle): OpenFile {
    const file = this.fileToClose(handle);
    this.#files.delete(handle);
    file.state.files.delete(file);
    file.saved.free();
    file.readAhead.close();
    return file;
  }

  removeDirectory(handle: FileHandle): OpenDirectory {
    const directory = this.directory(handle);
    this.#directories.delete(handle);
    directory.saved.free();
    this.directoriesByIno.remove(directory.ino, directory);
    return directory;
  }
}
