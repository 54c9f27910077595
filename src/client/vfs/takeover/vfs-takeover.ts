import type { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import type { FileSystem } from '../../../ports/file-system.ts';
import { inheritedError } from '../../state/inherited-error.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { HandleIntent } from '../../state/kinds.ts';
import type { Inherited } from '../../state/table.ts';
import type { VfsCore } from '../core.ts';
import type { InodeState } from '../inode-state.ts';
import type { Locks } from '../locks/locks.ts';
import type { OpenFile } from '../open-file.ts';
import { newOpenDirectory, newOpenFile } from '../ops/open.ts';
import { Settling } from '../settling.ts';
import type { WriteBack } from '../write-back.ts';
import { restoreWrites } from './restore-writes.ts';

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
  readonly settling: Settling;
  readonly #parts: Parts;

  /** Throws TakeoverError. */
  constructor(parts: Parts, log: IntentLog) {
    const { core, locks } = parts;
    this.#parts = parts;
    const meta = core.meta.takeOver?.(core.blocks);
    this.settling = new Settling(parts, meta);
    const handles = core.handles.records!.inherited();
    for (const handle of handles) if (handle.value.isStale) this.#restoreHandle(handle, log);
    core.inodes.takeStale();
    for (const handle of handles) if (!handle.value.isStale) this.#restoreHandle(handle, log);
    const stateOf = (ino: number, directory: number): InodeState => this.settling.get(ino, directory);
    locks.takeOver(stateOf, this.settling.done);
    core.tenures.takeOver(stateOf);
    if (meta !== undefined) restoreWrites(core, log, this.settling, meta);
    core.tenures.closed();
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
    const state = this.settling.get(ino);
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
}
