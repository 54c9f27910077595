import { chunkOf, extentsIn } from '../../core/namespace/extents.ts';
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
function newBytesAtMost({ attr }: InodeState, offset: number | undefined, length: number): number {
  if (offset === undefined || attr.allocatedBytes < attr.size) return length;
  return Math.max(0, offset + length - Math.max(offset, attr.size));
}

/** The bytes of the range that are neither committed nor written. It may read the layout. */
async function newBytes(
  core: VfsCore,
  state: InodeState,
  offset: number,
  length: number,
  signal: AbortSignal | undefined,
): Promise<number> {
  if (offset >= state.size()) return length;
  // In this order: data leaves the overlay when the layout has it.
  const { gaps } = state.overlay(offset, offset + length);
  const first = chunkOf(offset);
  const { chunks } = await core.meta.getChunks(
    state.ino,
    first,
    chunkOf(offset + length - 1) - first + 1,
    signal,
  );
  let bytes = 0;
  for (const { from, to } of gaps) {
    bytes += to - from;
    for (const { extents } of chunks) {
      for (const extent of extentsIn(extents, from, to)) bytes -= extent.length;
    }
  }
  return bytes;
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
    bytes = offset === undefined ? length : await newBytes(core, state, offset, length, signal);
    if (bytes > 0) await core.meta.credit?.obtain(growthOf(state, bytes), signal);
    await writeBack.reserve(state, length, signal);
  } while (!trySpend(core, state, bytes));
}
