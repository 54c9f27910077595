import { concatBytes } from '../../../base/bytes.ts';
import { asFsError, FsError } from '../../../base/errno.ts';
import { withoutSuidSgid } from '../../../base/posix.ts';
import { earlierWrite } from '../../state/steps.ts';
import type { VfsContext } from '../context.ts';
import type { Committed } from '../core.ts';
import { locksLostError } from '../handle-table.ts';
import type { InodeState } from '../inode-state.ts';
import * as op from '../op.ts';
import { readFile } from '../reader.ts';
import { interruptible } from '../wait.ts';
import { needsCredit } from '../write-credit.ts';
import { commitCall, noteWriter } from './commit-call.ts';
import { seekHole } from './seek.ts';
import { type CopyEnd, shareableLength } from './shareable-range.ts';
import { write } from './write.ts';

/**
 * copy_file_range(2). Both files are flushed first. Then one commit gives the destination the
 * extents of the source. A small file is read and written instead, which needs no commit of its
 * own.
 *
 * Returns the number of bytes copied. It may be less than `length`, and is 0 only at the end of the
 * source. Throws EOPNOTSUPP if the destination would get too many extents, or blocks with other
 * bytes of the source. Then the kernel copies the bytes.
 */
export async function copyRange(
  ctx: VfsContext,
  from: CopyEnd,
  to: CopyEnd,
  length: number,
): Promise<number> {
  const { writeBack, caller, signal } = ctx;
  const [source, target] = [from.file.state, to.file.state];
  // The kernel refuses a destination with O_APPEND. Only the kernel knows the current flag, because
  // fcntl(2) can change it.
  if (!to.file.writable) throw new FsError('EBADF', 'the destination is not open for writing');
  if (from.offset < 0 || to.offset < 0 || length < 0) {
    throw new FsError('EINVAL', 'negative offset or length');
  }
  if (length === 0) return 0;
  const written = earlierWrite(ctx.call);
  if (written !== undefined) return written;
  if (source !== target && ctx.call?.isInherited !== true && (await isPlain(ctx, from, target))) {
    const { inlineBytesMax } = ctx.core.options;
    const data = await readFile(ctx, from.file, from.offset, Math.min(length, inlineBytesMax));
    return await write(ctx, to.file, to.offset, concatBytes(data), { append: false });
  }
  if (source !== target) await interruptible(writeBack.flush(source), signal);
  const shared = await shareableLength(ctx, from, to, length);
  if (shared < Math.min(length, ctx.core.options.blockSizeBytes)) {
    throw new FsError('EOPNOTSUPP', 'the range has only a part of a block');
  }
  if (to.file.saved.locksLost) throw locksLostError();
  const change = op.copyRange({
    ino: target.ino,
    offset: to.offset,
    source: source.ino,
    sourceOffset: from.offset,
    length: shared,
    clearSuidSgid: caller.uid !== 0,
  });
  noteWriter(ctx, target);
  const commit = (): Promise<Committed> => {
    if (to.file.saved.locksLost) throw locksLostError();
    return commitCall(ctx, [change], { sameSession: target.exclusiveLocks > 0 }, target.tenures);
  };
  try {
    // The leader may make the copy wait for a recall of credit, which needs the commit lock.
    const flushed = needsCredit(ctx.core)
      ? writeBack.flush(target).then(commit)
      : writeBack.flush(target, { extra: [change], signal, call: ctx.call });
    const ok = await interruptible(flushed, signal);
    return ok?.results.at(-1)?.length ?? 0;
  } catch (thrown) {
    const error = asFsError(thrown);
    throw error.code === 'E2BIG' ? new FsError('EOPNOTSUPP', error.message, { cause: error }) : error;
  }
}

/** Whether the source is small and has no hole, and the copy does not change the target's mode. */
async function isPlain(ctx: VfsContext, { file, offset }: CopyEnd, target: InodeState): Promise<boolean> {
  const size = file.state.size();
  if (offset >= size || size > ctx.core.options.inlineBytesMax) return false;
  if (withoutSuidSgid(target.attr.mode) !== target.attr.mode) return false;
  try {
    return (await seekHole(ctx, file, offset)) >= size;
  } catch (thrown) {
    // Another mount has truncated the source.
    if (asFsError(thrown).code === 'ENXIO') return false;
    throw thrown;
  }
}
