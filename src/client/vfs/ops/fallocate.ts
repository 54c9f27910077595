import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import { knownLevel, LEVEL } from '../../../core/namespace/level.ts';
import { lengthOf, outside } from '../../../core/namespace/reservations.ts';
import type { Attr, Fallocate } from '../../../gen/ringfs/v1/namespace.ts';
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
 * fallocate(2), in one commit after the data written before. Zeros become a hole. A range
 * over much data takes several commits.
 *
 * All modes but PUNCH_HOLE reserve the range, and throw EDQUOT if a quota has no room for it.
 * Blocks get their place when they are written. So ENOSPC says that it certainly does not fit.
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
  const reserve = (mode & FALLOC_PUNCH_HOLE) === 0 && knownLevel(core.meta.stamp) >= LEVEL.reservations;
  if (reserve || !punch) {
    await core.freshAttr(state, signal);
    const bytes = newBytesAtLeast(state.view(), offset, offset + length);
    if (!(await core.takeRoom(bytes, signal))) throw new FsError('ENOSPC');
    // A reservation is judged with its commit. Below its level, this call only asks for the room.
    if (!reserve && bytes > 0 && needsCredit(core)) {
      await core.meta.credit?.obtain(growthOf(state, bytes), signal);
    }
  }
  const keepSize = (mode & FALLOC_KEEP_SIZE) !== 0;
  const clearSuidSgid = caller.uid !== 0;
  const change = {
    ino: state.ino,
    offset,
    length,
    punch,
    keepSize,
    clearSuidSgid,
    ...(reserve && { reserve }),
  };
  if (reserve && !punch) return await reserveInSteps(ctx, file, change);
  if (!punch || length <= STEP_BYTES) return await commit(ctx, file, change);
  await droppingPagesOnFailure(ctx, state.ino, async () => {
    await punchInSteps(ctx, file, change);
    await commit(ctx, file, change);
  });
}

/** The range may have data already, and only the layout would tell how much. */
function newBytesAtLeast({ size, allocatedBytes, reserved }: Attr, from: number, to: number): number {
  const unreserved = outside([{ from, to }], reserved?.ranges);
  const beyondEnd = lengthOf(outside(unreserved, [{ from: 0, to: size }]));
  const reservedData = lengthOf(reserved?.ranges ?? []) - (reserved?.bytes ?? 0);
  return Math.max(beyondEnd, lengthOf(unreserved) - (allocatedBytes - reservedData));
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

/** A command reads the chunks of its range, to count their holes. So it gets one step of them. */
async function reserveInSteps(ctx: VfsContext, file: OpenFile, change: Fallocate): Promise<void> {
  const { ino, allocatedBytes } = file.state.view();
  const to = change.offset + change.length;
  let at = change.offset;
  if (Math.min(change.length, allocatedBytes) > STEP_BYTES) {
    for await (const { end } of stepsFrom(ctx, ino as Ino, at)) {
      if (end >= to) break;
      await commit(ctx, file, { ...change, offset: at, length: end - at, keepSize: true });
      await ctx.core.meta.durable(ctx.signal);
      at = end;
    }
  }
  await commit(ctx, file, { ...change, offset: at, length: to - at });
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
