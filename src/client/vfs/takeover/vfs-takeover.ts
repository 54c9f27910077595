import { forEachLimited } from '../../../base/async.ts';
import type { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import type { FileSystem } from '../../../ports/file-system.ts';
import type { Takeover } from '../../../ports/meta-service.ts';
import { inheritedError } from '../../state/inherited-error.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { HandleIntent } from '../../state/kinds.ts';
import type { Inherited } from '../../state/table.ts';
import type { VfsCore } from '../core.ts';
import type { InodeState } from '../inode-state.ts';
import { VFS_FLUSHES_MAX } from '../limits.ts';
import type { Locks } from '../locks/locks.ts';
import type { OpenFile } from '../open-file.ts';
import { newOpenDirectory, newOpenFile } from '../ops/open.ts';
import { interruptible } from '../wait.ts';
import type { WriteBack } from '../write-back.ts';
import { InheritedInodes } from './inherited-inodes.ts';
import { restoreWrites } from './restore-writes.ts';

/**
 * Pause before the attributes of open files are read again, after the servers have not answered.
 */
const RETRY_MS = 100;

interface Parts {
  readonly core: VfsCore;
  readonly writeBack: WriteBack;
  readonly locks: Locks;
  readonly files: Pick<FileSystem, 'release' | 'releasedir'>;
}

/**
 * Restores a VFS from the intent log of a dead worker. The constructor does that without the
 * cluster. So the handlers of a lost session, lock or change find the same state as in that worker.
 */
export class VfsTakeover {
  /** Resolves when calls can run. Never rejects. */
  readonly done: Promise<void>;
  readonly #parts: Parts;
  readonly #meta: Takeover | undefined;
  readonly #inodes: InheritedInodes;

  /** Throws TakeoverError. */
  constructor(parts: Parts, log: IntentLog) {
    const { core, writeBack, locks } = parts;
    this.#parts = parts;
    this.#inodes = new InheritedInodes(core);
    this.#meta = core.meta.takeOver?.(core.blocks);
    core.isTakingOver = true;
    const handles = core.handles.records!.inherited();
    for (const handle of handles) if (handle.value.isStale) this.#restoreHandle(handle, log);
    core.inodes.takeStale();
    for (const handle of handles) if (!handle.value.isStale) this.#restoreHandle(handle, log);
    this.done = this.#settle();
    const stateOf = (ino: number, directory: number): InodeState => this.#inodes.get(ino, directory);
    locks.takeOver(stateOf, this.done);
    core.tenures.takeOver(stateOf);
    if (this.#meta !== undefined) restoreWrites(core, log, this.#inodes, this.#meta);
    core.tenures.closed();
    void this.done.then(() => {
      for (const state of core.inodes.dirty()) writeBack.wrote(state);
    });
  }

  /** Throws as a call does while the servers are away. */
  async wait(signal: AbortSignal | undefined): Promise<void> {
    await (this.#meta?.within(this.done, signal) ?? interruptible(this.done, signal));
  }

  #restoreHandle(inherited: Inherited<HandleIntent>, log: IntentLog): void {
    const { core, files } = this.#parts;
    const { handle, flags, errno } = inherited.value;
    const ino = inherited.value.ino as Ino;
    const loss = errno === 0 ? undefined : inheritedError(errno);
    const open =
      flags === undefined
        ? { ...newOpenDirectory(core, ino), loss }
        : this.#openFile(inherited.value, flags, loss);
    const call = inherited.value.call === undefined ? undefined : log.calls.inherit(inherited.value.call);
    const listing = core.listings?.inherited(handle);
    if ('stream' in open && listing !== undefined) open.stream.resume(listing);
    core.handles.inherit(open, inherited, call);
    call?.afterReply(() => {
      // The open has failed this time, so the kernel does not know the handle.
      if (core.handles.takeOpenedBy(call) === undefined || !call.isRepeated) return;
      (flags === undefined ? files.releasedir(ino, handle) : files.release(ino, handle)).catch(
        () => undefined,
      );
    });
  }

  #openFile(
    { ino, uid, opener, locksLost }: HandleIntent,
    flags: number,
    error: FsError | undefined,
  ): OpenFile {
    const { core, writeBack } = this.#parts;
    const state = this.#inodes.get(ino);
    const file = newOpenFile(core, state, flags, { uid, pid: opener });
    state.handles++;
    file.locksLost = locksLost;
    if (error !== undefined) {
      state.lastError = error;
      file.errorSeen--;
    }
    // The log does not tell whether only a map is left of the descriptor.
    writeBack.mapped.closed(file);
    return file;
  }

  async #settle(): Promise<void> {
    const { core, writeBack } = this.#parts;
    await this.#meta?.settled;
    while (!(await this.#inodes.read())) await core.timers.sleep(RETRY_MS);
    // Pages of maps must be committed before a later change can announce them.
    const mappable = core.handles.mappableStates();
    const due = core.inodes
      .dirty()
      .filter((state) => !state.unnamed && (state.handles === 0 || mappable.has(state)));
    await forEachLimited(due, VFS_FLUSHES_MAX, (state) => writeBack.flushClosed(state));
    core.isTakingOver = false;
  }
}
