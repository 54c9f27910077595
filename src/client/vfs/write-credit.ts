import { unless } from '../../base/errno.ts';
import { chunkOf } from '../../core/namespace/extents.ts';
import { bytesWithin, lengthOf, outside } from '../../core/namespace/reservations.ts';
import { chargedDirectory } from '../../core/namespace/usage/charge.ts';
import type { Growth } from '../../ports/credit.ts';
import type { VfsContext } from './context.ts';
import type { VfsCore } from './core.ts';
import type { InodeState } from './inode-state.ts';

/** Written data is committed after write(2) has returned. So write(2) pays for it with credit. */

export const needsCredit = ({ meta }: VfsCore): boolean => meta.credit?.isNeeded === true;

export function growthOf({ attr }: InodeState, bytes: number): Growth {
  return { directory: chargedDirectory(attr), uid: attr.uid, gid: attr.gid, bytes, files: 0 };
}

/** Returns false if there is not enough credit. An overwrite needs none. */
const trySpend = (core: VfsCore, state: InodeState, bytes: number): boolean =>
  bytes === 0 || core.meta.credit?.trySpend(growthOf(state, bytes)) !== false;

/** At most so many bytes of the range are new. `offset` is undefined for an append. */
function newBytesAtMost(state: InodeState, offset: number | undefined, length: number): number {
  const { allocatedBytes, size, reserved } = state.attr;
  const start = offset ?? state.size();
  const from = allocatedBytes < size ? start : Math.max(start, size);
  return lengthOf(outside([{ from, to: start + length }], reserved?.ranges));
}

/** The bytes of the range that are not committed, written or reserved. It may read the layout. */
async function newBytes(
  core: VfsCore,
  state: InodeState,
  offset: number | undefined,
  length: number,
  signal: AbortSignal | undefined,
): Promise<number> {
  if (offset === undefined || offset >= state.size()) return newBytesAtMost(state, offset, length);
  // In this order: data leaves the overlay when the layout has it.
  const { gaps } = state.overlay(offset, offset + length);
  const first = chunkOf(offset);
  const count = chunkOf(offset + length - 1) - first + 1;
  // A squashed key may be allowed to write a file, and not to read it. Then all bytes count as new.
  const { chunks = [] } =
    (await core.meta.getChunks(state.ino, first, count, signal).catch(unless('EACCES'))) ?? {};
  const unpaid = outside(gaps, state.attr.reserved?.ranges);
  return chunks.reduce((bytes, { extents }) => bytes - bytesWithin(extents, unpaid), lengthOf(unpaid));
}

/** Another client may have moved or truncated the file, or given it to another owner. */
function isCurrent(core: VfsCore, state: InodeState): boolean {
  const cached = core.meta.cached?.attr(state.ino);
  if (cached !== undefined && cached.version > state.attr.version) core.viewNow(cached);
  return core.meta.watches(state.ino);
}

/** Spends credit for a write, if that needs no request. */
export const tryPayForWrite = (
  core: VfsCore,
  state: InodeState,
  offset: number | undefined,
  length: number,
): boolean => isCurrent(core, state) && trySpend(core, state, newBytesAtMost(state, offset, length));

/**
 * Spends credit for a write whose memory is reserved. That is released while it waits, and after a
 * failure. Throws FsError EDQUOT.
 */
export async function payForWrite(
  { core, writeBack, signal }: VfsContext,
  state: InodeState,
  offset: number | undefined,
  length: number,
): Promise<void> {
  if (tryPayForWrite(core, state, offset, length)) return;
  let bytes: number;
  do {
    core.budget.release(length);
    if (!isCurrent(core, state)) await core.freshAttr(state, signal);
    bytes = await newBytes(core, state, offset, length, signal);
    if (bytes > 0) await core.meta.credit?.obtain(growthOf(state, bytes), signal);
    await writeBack.reserve(state, length, signal);
  } while (!trySpend(core, state, bytes));
}
