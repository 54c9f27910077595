import { FsError } from '../../../base/errno.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import type { VfsContext } from '../context.ts';
import { locksLostError, type OpenFile } from '../handle-table.ts';
import * as op from '../op.ts';
import { interruptible } from '../wait.ts';
import { growthOf, needsCredit } from '../write-credit.ts';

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
 * fallocate(2), in one commit after the data written before. Zeros become a hole.
 *
 * Allocation cannot reserve space, because blocks are shared between files and get their place when
 * they are written. It grows the file. Throws ENOSPC or EDQUOT if the range certainly does not fit.
 */
export async function fallocate(
  { core, writeBack, caller, signal }: VfsContext,
  file: OpenFile,
  { mode, offset, length }: FallocateRange,
): Promise<void> {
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
  if (file.locksLost) throw locksLostError();
  const keepSize = (mode & FALLOC_KEEP_SIZE) !== 0;
  const clearSuidSgid = caller.uid !== 0;
  const change = op.fallocate({ ino: state.ino, offset, length, punch, keepSize, clearSuidSgid });
  state.writer = caller.uid;
  await interruptible(writeBack.flush(state, { extra: [change], signal }), signal);
}
