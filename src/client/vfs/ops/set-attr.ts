import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import { clampTime } from '../../../core/namespace/times.ts';
import type { Attr, SetAttr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Instant } from '../../../ports/clock.ts';
import type { FileHandle, SetAttrRequest } from '../../../ports/file-system.ts';
import type { VfsContext } from '../context.ts';
import type { VfsCore } from '../core.ts';
import { locksLostError, staleError } from '../handle-table.ts';
import type { InodeState } from '../inode-state.ts';
import { VFS_ATOMIC_STEPS_MAX } from '../limits.ts';
import * as op from '../op.ts';
import type { OpenFile } from '../open-file.ts';
import { interruptible } from '../wait.ts';
import { needsCredit } from '../write-credit.ts';
import { commitCall, noteWriter } from './commit-call.ts';
import { droppingPagesOnFailure, STEP_BYTES, stepsFrom } from './freeing-steps.ts';
import { touchedAttr } from './make.ts';

/**
 * chmod, chown, utimensat and truncate, in one commit. If the order matters, the unflushed data is
 * committed first or together with it. A truncation of very much data takes several commits.
 */
export async function setattr(
  ctx: VfsContext,
  ino: Ino,
  request: SetAttrRequest,
  handle?: FileHandle,
): Promise<Attr> {
  const { core, signal } = ctx;
  const file = handle === undefined ? undefined : core.handles.openFile(handle);
  const { size } = request;
  const barrier = ctx.writeBack.mapped.barrier(ctx.caller.pid, core.inodes.get(ino));
  if (barrier !== undefined) await interruptible(barrier, signal);
  checkFile(file, request);
  const { owner } = core.options;
  const gid = request.gid ?? owner?.gid ?? 0;
  if (
    owner &&
    ((request.uid ?? owner.uid) !== owner.uid || (gid !== owner.gid && owner.groups?.includes(gid) !== true))
  ) {
    throw new FsError('EPERM', `the files of this client belong to ${owner.uid}:${owner.gid}`);
  }
  if (request.atime !== undefined) core.reads.forget(ino);
  if (size === undefined) return await commit(ctx, ino, request);
  checkSize(size);
  // An open file must not wait here, or later writes could overtake the truncation.
  const attr = core.inodes.get(ino)?.attr ?? (await core.meta.getattr(ino, signal));
  const finish = (): Promise<Attr> => {
    checkFile(file, request);
    return commit(ctx, ino, request, attr.parent);
  };
  const freedBytesMax = Math.min(attr.allocatedBytes, attr.size - size);
  if (freedBytesMax <= VFS_ATOMIC_STEPS_MAX * STEP_BYTES) return await finish();
  return await droppingPagesOnFailure(ctx, ino, async () => {
    await shrinkInSteps(ctx, ino, { ...request, size }, file);
    return await finish();
  });
}

function checkFile(file: OpenFile | undefined, { size }: SetAttrRequest): void {
  if (file?.state.stale === true) throw staleError();
  if (size !== undefined && file?.saved.locksLost === true) throw locksLostError();
}

/** Shortens the file until the rest fits one commit. Each state is a prefix of the old content. */
async function shrinkInSteps(
  ctx: VfsContext,
  ino: Ino,
  { size, clearSuidSgid = false }: SetAttrRequest & { readonly size: number },
  file: OpenFile | undefined,
): Promise<void> {
  const { core, caller, signal } = ctx;
  const sizes: number[] = [];
  for await (const { offset } of stepsFrom(ctx, ino, size)) sizes.push(offset);
  if (sizes.length <= VFS_ATOMIC_STEPS_MAX) return;
  for (const next of sizes.slice(1).reverse()) {
    // Another client may have cut the file meanwhile, and a step must not grow it again.
    const now = await core.meta.getattr(ino, signal);
    if (now.size <= next) continue;
    // O_TRUNC and a new mode clear the bits only at the end, which a call may not reach.
    const step = { size: next, clearSuidSgid: clearSuidSgid || caller.uid !== 0 };
    checkFile(file, step);
    await commit(ctx, ino, step, now.parent);
    // Under a delegation, many steps would share one batch.
    await core.meta.durable(signal);
  }
}

/** `directory` is that of a truncated file. The truncation relies on the caller's locks there. */
async function commit(ctx: VfsContext, ino: Ino, request: SetAttrRequest, directory = 0): Promise<Attr> {
  const { core, writeBack, caller, signal } = ctx;
  const { size } = request;
  const change = setAttrOf(core, ino, request);
  const state = core.inodes.get(ino);
  // The data has the credit of the old owner. The leader may refuse the new one.
  const isJudged = (request.uid ?? request.gid) !== undefined && needsCredit(core);
  if (state && isJudged) await interruptible(writeBack.flush(state, { ahead: true }), signal);
  else if (state && (mustFollowData(state, request) || savesRoundTrip(core, state, request))) {
    noteWriter(ctx, state);
    const extra = [op.setAttr(change)];
    const flushed = writeBack.flush(state, {
      extra,
      signal,
      call: ctx.call,
      ...(size === undefined ? {} : { truncateTo: size }),
    });
    await interruptible(flushed, signal);
    return state.view();
  }
  const undo = state?.precedeWrites({ mtime: change.mtime, setsMode: change.mode !== undefined });
  try {
    const ok = await commitCall(ctx, [op.setAttr(change)], {}, core.tenures.of(caller.pid, directory));
    return await core.view(touchedAttr(ok, ino), signal);
  } catch (thrown) {
    undo?.();
    throw thrown;
  }
}

/**
 * Whether the change must be committed after the unflushed data. A new size cuts off what was
 * written before it, and not what is written later. Data that is just being committed would replace
 * a new mtime, and clear the setuid bits of a new mode.
 */
function mustFollowData(state: InodeState, { size, mtime, mode }: SetAttrRequest): boolean {
  if (size !== undefined) return true;
  if (!state.dirty || state.commitLock.used === 0) return false;
  return mtime !== undefined || (mode !== undefined && state.slices.some((slice) => slice.clearSuidSgid));
}

/**
 * Whether the change waits for the cluster anyway, and can take the data along. tar and `cp -p` set
 * the mtime of a file after its last write.
 */
function savesRoundTrip(core: VfsCore, state: InodeState, { mtime }: SetAttrRequest): boolean {
  return mtime !== undefined && state.dirty && !core.meta.answersAhead(state.attr);
}

function checkSize(size: number): void {
  if (!Number.isSafeInteger(size) || size < 0) throw new FsError('EINVAL', 'invalid file size');
  if (size > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
}

export function setAttrOf(core: VfsCore, ino: Ino, request: SetAttrRequest): SetAttr {
  const { mode, uid, gid, size, atime, mtime, ctime, clearSuidSgid } = request;
  const time = (value: Instant | 'now'): Instant => (value === 'now' ? core.meta.now() : clampTime(value));
  // chown(2) clears the setuid and setgid bits, even for root, unless the same call sets the mode.
  // Directories keep theirs.
  const chown = (uid !== undefined || gid !== undefined) && mode === undefined;
  return {
    ino,
    ...(mode === undefined ? {} : { mode: mode & 0o7777 }),
    ...(uid === undefined ? {} : { uid }),
    ...(gid === undefined ? {} : { gid }),
    ...(size === undefined ? {} : { size }),
    ...(atime === undefined ? {} : { atime: time(atime) }),
    ...(mtime === undefined ? {} : { mtime: time(mtime) }),
    ...(ctime === undefined ? {} : { ctime: time(ctime) }),
    clearSuidSgid: chown || clearSuidSgid === true,
  };
}
