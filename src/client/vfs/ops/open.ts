import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import {
  isDirectory,
  isRegular,
  O_ACCMODE,
  O_APPEND,
  O_DIRECT,
  O_EXCL,
  O_NOATIME,
  O_RDONLY,
  O_RDWR,
  O_TRUNC,
  S_IFREG,
} from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { FileHandle, FileSystem, OpenResult } from '../../../ports/file-system.ts';
import type { Call } from '../../../ports/intents.ts';
import type { Durable } from '../../state/durable.ts';
import type { VfsContext } from '../context.ts';
import type { VfsCore } from '../core.ts';
import type { InodeState } from '../inode-state.ts';
import { mayHideStores } from '../mapped-files.ts';
import { OpenDirectory, OpenFile } from '../open-file.ts';
import { ReadAhead } from '../read-ahead.ts';
import { makeNode } from './make.ts';
import { setattr } from './set-attr.ts';

/**
 * open(2) of an existing file. Its attributes are at least as new as the last close(2) on any mount
 * (close-to-open consistency).
 */
export async function open(ctx: VfsContext, ino: Ino, flags: number): Promise<OpenResult> {
  const { core, signal } = ctx;
  core.handles.checkRoom();
  const attr = await core.meta.getattr(ino, signal);
  if (isDirectory(attr)) throw new FsError('EISDIR');
  if (!isRegular(attr)) throw new FsError('EINVAL', 'not a regular file');
  // The kernel may know the number of a deleted file for a long time. After ESTALE, it looks the
  // path up again.
  const isGone = attr.nlink === 0 && !core.inodes.isOpen(ino) && !core.kernel.inUse(ino);
  if (isGone) throw new FsError('ESTALE', 'deleted');
  const writable = (flags & O_ACCMODE) !== O_RDONLY;
  if (writable && core.meta.isReadOnly === true) throw new FsError('EROFS', 'the cluster takes no writes');
  const state = core.inodes.retain(ino, attr);
  try {
    await core.adoptFetched(state, attr, signal);
    // An empty file is truncated too, because O_TRUNC updates its times (open(2)). `: >stamp`
    // relies on this.
    if ((flags & O_TRUNC) !== 0 && writable) await setattr(ctx, ino, { size: 0 });
    // tar(1) does not read a file without blocks. The kernel writes back the pages that it drops.
    const seemsEmpty = mayHideStores(state) && state.view().allocatedBytes === 0;
    const handle = addHandle(ctx, state, flags);
    // The kernel does not tell of reads that its pages answer.
    if ((flags & O_TRUNC) === 0 && core.handles.fileToClose(handle).countsAsUse) core.reads.note(state.attr);
    const keepCache =
      core.kernel.opened(ino, state.attr.dataVersion, handle) && core.meta.watches(ino) && !seemsEmpty;
    return { handle, keepCache, directIo: (flags & O_DIRECT) !== 0, lockable: false };
  } catch (thrown) {
    state.handles--;
    core.inodes.collect(state);
    throw thrown;
  }
}

/**
 * open(2) with O_CREAT, in one commit. The kernel sends it after a lookup has not found the name.
 * If the name exists by now, throws EEXIST, even without O_EXCL: the kernel has not checked the
 * caller's permissions for that file.
 */
export async function create(
  ctx: VfsContext,
  parent: Ino,
  name: Uint8Array,
  mode: number,
  flags: number,
): Promise<OpenResult & { attr: Attr }> {
  ctx.core.handles.checkRoom();
  const node = { parent, name, mode: S_IFREG | (mode & 0o7777) };
  return openCreated(ctx, flags, await makeNode(ctx, node));
}

/**
 * open(2) with O_TMPFILE: creates a file without a name. It inherits group and default access list
 * from the directory. The last close deletes it, unless link(2) has given it a name. O_EXCL forbids
 * that link.
 */
export async function tmpfile(
  ctx: VfsContext,
  parent: Ino,
  mode: number,
  flags: number,
): Promise<OpenResult & { attr: Attr }> {
  ctx.core.handles.checkRoom();
  const unnamed = { linkable: (flags & O_EXCL) === 0 };
  const node = { parent, name: EMPTY_BYTES, mode: S_IFREG | (mode & 0o7777), unnamed };
  return openCreated(ctx, flags, await makeNode(ctx, node));
}

/** Opens a file that was just created. */
function openCreated(ctx: VfsContext, flags: number, attr: Attr): OpenResult & { attr: Attr } {
  const { core } = ctx;
  const state = core.inodes.retain(attr.ino as Ino, attr);
  const handle = addHandle(ctx, state, flags);
  core.kernel.opened(attr.ino, attr.dataVersion, handle);
  return {
    handle,
    keepCache: false,
    directIo: (flags & O_DIRECT) !== 0,
    lockable: false,
    attr: state.view(),
  };
}

function addHandle({ core, caller, call }: VfsContext, state: InodeState, flags: number): FileHandle {
  const earlier = core.handles.takeOpenedBy(call, state.ino);
  if (earlier !== undefined) {
    state.handles--;
    return earlier;
  }
  const saved = core.handles.record({
    ino: state.ino,
    flags: flags & (O_ACCMODE | O_APPEND | O_NOATIME),
    uid: caller.uid,
    opener: caller.pid,
    call: call?.number,
    isStale: state.stale,
    awaitsClose: (flags & O_ACCMODE) === O_RDWR,
  });
  return core.handles.add(newOpenFile(core, saved, state));
}

export async function opendir(
  { core, signal, call }: VfsContext,
  ino: Ino,
  flags: number,
): Promise<FileHandle> {
  const attr = await core.meta.getattr(ino, signal);
  if (!isDirectory(attr)) throw new FsError('ENOTDIR');
  core.handles.checkRoom();
  const earlier = core.handles.takeOpenedBy(call);
  if (earlier !== undefined) return earlier;
  const directory = newOpenDirectory(core, core.handles.record({ ino, call: call?.number }));
  if ((flags & O_NOATIME) === 0) directory.usedAttr = attr;
  return core.handles.add(directory);
}

function newOpenDirectory(core: VfsCore, saved: Durable<'HANDLE'>): OpenDirectory {
  const view = (attr: Attr): Attr => core.viewNow(attr);
  const source = { meta: core.meta, root: core.root, changeCount: () => core.changeCount, view };
  return new OpenDirectory(saved, source, core.positions.open(saved.ino as Ino));
}

function newOpenFile(core: VfsCore, saved: Durable<'HANDLE'>, state: InodeState): OpenFile {
  const { blockSizeBytes, readAheadBlocksMax } = core.options;
  return new OpenFile(saved, state, new ReadAhead(blockSizeBytes, readAheadBlocksMax, core.windowShare));
}

export type HandleParts = Pick<VfsContext, 'core' | 'writeBack'> & {
  readonly files: Pick<FileSystem, 'release' | 'releasedir'>;
};

/** Restores a handle of an earlier worker. */
export function inheritHandle(parts: HandleParts, saved: Durable<'HANDLE'>): void {
  const { core } = parts;
  const opened = saved.flags === undefined ? inheritDirectory(core, saved) : inheritFile(parts, saved);
  const call = saved.call === undefined ? undefined : core.intents?.calls.inherit(saved.call);
  core.handles.add(opened, call);
  call?.afterReply(() => {
    // A call that is not repeated had its reply, so the kernel knows the handle.
    if (call.isRepeated) releaseUnclaimed(parts, call);
    else core.handles.takeOpenedBy(call);
  });
}

function inheritFile({ core, writeBack }: HandleParts, saved: Durable<'HANDLE'>): OpenFile {
  const file = newOpenFile(core, saved, core.inodes.inherit(saved.ino, 0));
  file.state.handles++;
  if (!saved.awaitsClose) writeBack.mapped.closed(file);
  return file;
}

function inheritDirectory(core: VfsCore, saved: Durable<'HANDLE'>): OpenDirectory {
  const directory = newOpenDirectory(core, saved);
  const listing = core.listings?.inherited(saved.handle);
  if (listing !== undefined) directory.stream.resume(listing);
  return directory;
}

/**
 * Releases the handle that an earlier worker has made for a repeated open, unless that open has
 * returned it again. It must go before the reply, or a further successor would keep it for ever.
 */
export function releaseUnclaimed({ core, files }: Omit<HandleParts, 'writeBack'>, call: Call): void {
  const handle = core.handles.takeOpenedBy(call);
  if (handle === undefined) return;
  const file = core.handles.openFile(handle);
  const released =
    file === undefined
      ? files.releasedir(core.handles.directory(handle).ino, handle)
      : files.release(file.state.ino, handle);
  released.catch(() => undefined);
}
