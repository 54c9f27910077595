import type { Ino } from '../../../base/ids.ts';
import type { FileSystem } from '../../../ports/file-system.ts';
import { type Durable, inheritedOf } from '../../state/durable.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { VfsCore } from '../core.ts';
import type { InodeState } from '../inode-state.ts';
import type { Locks } from '../locks/locks.ts';
import type { OpenDirectory, OpenFile } from '../open-file.ts';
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
 * Restores a VFS from the intent log of a dead worker, without the cluster. So the handlers of a
 * lost session, lock or change find the same state as in that worker. Throws TakeoverError.
 */
export function takeOver(parts: Parts, log: IntentLog): Settling {
  const { core, locks } = parts;
  const meta = core.meta.takeOver?.(core.blocks);
  const settling = new Settling(parts, meta);
  const stateOf = (ino: number, directory = 0): InodeState => settling.get(ino, directory);
  const restore = (saved: Durable<'HANDLE'>): void => {
    addHandle(parts, saved.flags === undefined ? directoryOf(core, saved) : fileOf(parts, saved), log);
  };
  // A stale handle does not share its state with a later open of the same inode.
  const handles = inheritedOf(log, 'HANDLE');
  for (const saved of handles) if (saved.isStale) restore(saved);
  core.inodes.takeStale();
  for (const saved of inheritedOf(log, 'INODE')) stateOf(core.inodes.inherit(saved.ino, 0, saved).ino);
  for (const saved of handles) if (!saved.isStale) restore(saved);
  locks.takeOver(stateOf, settling.done);
  core.tenures.takeOver(stateOf);
  if (meta !== undefined) restoreWrites(core, log, settling, meta);
  core.tenures.closed();
  return settling;
}

function fileOf({ core, writeBack }: Parts, saved: Durable<'HANDLE'>): OpenFile {
  const state = core.inodes.inherit(saved.ino, 0);
  const file = newOpenFile(core, saved, state);
  state.handles++;
  if (!saved.awaitsClose) writeBack.mapped.closed(file);
  return file;
}

function directoryOf(core: VfsCore, saved: Durable<'HANDLE'>): OpenDirectory {
  const directory = newOpenDirectory(core, saved);
  const listing = core.listings?.inherited(saved.handle);
  if (listing !== undefined) directory.stream.resume(listing);
  return directory;
}

function addHandle({ core, files }: Parts, open: OpenFile | OpenDirectory, log: IntentLog): void {
  const { saved } = open;
  const call = saved.call === undefined ? undefined : log.calls.inherit(saved.call);
  const handle = core.handles.add(open, call);
  call?.afterReply(() => {
    // The open has failed this time, so the kernel does not know the handle.
    if (core.handles.takeOpenedBy(call) === undefined || !call.isRepeated) return;
    const release = saved.flags === undefined ? 'releasedir' : 'release';
    files[release](saved.ino as Ino, handle).catch(() => undefined);
  });
}
