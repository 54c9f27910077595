import { FsError } from '../../../base/errno.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import type { Fallocate } from '../../../gen/ringfs/v1/namespace.ts';
import type { VfsContext } from '../context.ts';
import { locksLostError } from '../handle-table.ts';
import * as op from '../op.ts';
import type { OpenFile } from '../open-file.ts';
import { interruptible } from '../wait.ts';
import { growthOf, needsCredit } from '../write-credit.ts';
import { noteWriter } from './commit-call.ts';
import { droppingPagesOnFailure, STEP_BYTES, stepsFrom } from './freeing-steps.ts';

export const FALLOC_KEEP_SIZE = 0x01;
export const FALLOC_PUNCH_HOLE = 0x02;
export const FALLOC_ZERO_RANGE = 0x10;
/** Supported combinations. All others throw EOPNOTSUPP. */
const MODES: ReadonlySet<number> = new Set([
  0,
  FALLOC_KEEP_SIZE,
  FALLOC_PUNCH_HOLE | FALLOC_KEEP_SIZE,
  FALLOC_ZERO_RANGE,
  FALLOC_ZERO_RANGE | FALLOC_KEEP_SIZE,
]);

export interface FallocateRange {
  readonly mode: number;
  readonly offset: number;
  readonly length: number;
}

/**
 * fallocate(2), in one commit after the data written before. Zeros become a hole. A hole over
 * much data takes several commits.
 *
 * Allocation cannot reserve space, because blocks are shared between files and get their place when
 * they are written. It grows the file. Throws ENOSPC or EDQUOT if the range certainly does not fit.
 */
export async function fallocate(
  ctx: VfsContext,
  file: OpenFile,
  { mode, offset, length }: FallocateRange,
): Promise<void> {
  const { core, caller, signal } = ctx;
  if (!file.writable) throw new FsError('EBADF', 'not open for writing');
  if (offset < 0 || length <= 0) throw new FsError('EINVAL', 'invalid offset or length');
  if (!MODES.has(mode)) throw new FsError('EOPNOTSUPP', `fallocate mode ${mode}`);
  if (offset + length > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
  const { state } = file;
  const punch = (mode & (FALLOC_PUNCH_HOLE | FALLOC_ZERO_RANGE)) !== 0;
  // The range may be allocated already. Only what exceeds the allocated bytes certainly needs room.
  if (!punch && !(await core.hasRoom(length - state.view().allocatedBytes, signal))) {
    throw new FsError('ENOSPC');
  }
  if (!punch && needsCredit(core)) {
    const { size, allocatedBytes } = state.view();
    const bytes = Math.max(length - allocatedBytes, offset + length - Math.max(offset, size));
    if (bytes > 0) await core.meta.credit?.obtain(growthOf(state, bytes), signal);
  }
  const keepSize = (mode & FALLOC_KEEP_SIZE) !== 0;
  const change = { ino: state.ino, offset, length, punch, keepSize, clearSuidSgid: caller.uid !== 0 };
  if (!punch || length <= STEP_BYTES) return await commit(ctx, file, change);
  await droppingPagesOnFailure(ctx, state.ino, async () => {
    await punchInSteps(ctx, file, change);
    await commit(ctx, file, change);
  });
}

async function commit(ctx: VfsContext, file: OpenFile, change: Fallocate): Promise<void> {
  const { writeBack, signal } = ctx;
  if (file.saved.locksLost) throw locksLostError();
  noteWriter(ctx, file.state);
  await interruptible(
    writeBack.flush(file.state, { extra: [op.fallocate(change)], signal, call: ctx.call }),
    signal,
  );
}

/** Frees data in the range, until the rest fits one commit. */
async function punchInSteps(ctx: VfsContext, file: OpenFile, change: Fallocate): Promise<void> {
  const { core, signal } = ctx;
  const { state } = file;
  await core.freshAttr(state, signal);
  for await (const { offset, end } of stepsFrom(ctx, state.ino, change.offset)) {
    if (end >= change.offset + change.length || state.view().allocatedBytes <= STEP_BYTES) return;
    await commit(ctx, file, { ...change, offset, length: end - offset, keepSize: true });
    // Under a delegation, many steps would share one batch.
    await core.meta.durable(signal);
  }
}
