import type { VfsContext } from '../context.ts';
import type { FlushRequest } from '../flusher.ts';
import type { InodeState } from '../inode-state.ts';
import type { OpenFile } from '../open-file.ts';
import { interruptible } from '../wait.ts';
import { reportError } from './write.ts';

/**
 * fsync(2): when it resolves, everything written to the inode before is durable. Throws the error
 * if data could not be stored or was lost.
 */
export async function fsync(ctx: VfsContext, file: OpenFile): Promise<void> {
  await commitWritten(ctx, file, { synced: true });
  await ctx.core.durable(ctx, file.state.ino);
  // The fsync of another descriptor may have taken a loss that happened during the wait.
  reportError(ctx, file);
}

/** When it resolves, other mounts see everything that was written to the inode before. */
async function commitWritten(ctx: VfsContext, file: OpenFile, request?: FlushRequest): Promise<void> {
  const { writeBack, caller, signal } = ctx;
  const barrier = writeBack.mapped.barrier(caller.pid, file.state);
  if (barrier !== undefined) await interruptible(barrier, signal);
  try {
    await interruptible(writeBack.flush(file.state, request), signal);
  } catch (thrown) {
    // Throwing the error reports it. An interrupted wait does not mean that the data has failed.
    if (!signal?.aborted) file.takeError(ctx);
    throw thrown;
  }
  reportError(ctx, file);
}

/**
 * close(2) of one descriptor. Waits until the data is committed, so no later change overtakes it.
 * Under a delegation, the log of changes waits for the blocks instead.
 * The data of an unnamed file without another handle is left to `letGo`.
 */
export async function flush(ctx: VfsContext, file: OpenFile): Promise<void> {
  if (!file.writable) return;
  ctx.writeBack.mapped.closed(file);
  const { state } = file;
  if (state.unnamed && state.handles === 1) return;
  if (state.dirty) await commitWritten(ctx, file, { ahead: true });
  else reportError(ctx, file);
}

/**
 * Removes one handle from the inode. If data cannot be flushed now, the background write-back tries
 * again. It also gets the data of an unnamed file, unless the kernel forgets the file before.
 */
export async function letGo(
  { core, writeBack }: Pick<VfsContext, 'core' | 'writeBack'>,
  state: InodeState,
): Promise<void> {
  state.handles--;
  if (state.handles > 0) return;
  core.discardIfUnreachable(state);
  if (state.dirty && !state.unnamed) await writeBack.tryFlush(state);
  core.inodes.collect(state);
}
