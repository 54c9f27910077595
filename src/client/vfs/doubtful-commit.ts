/**
 * A commit of slices may fail without an answer, and take effect all the same. Sent again, it would
 * repeat its appends, and overwrite what other mounts have written since.
 */

import { totalLength } from '../../base/bytes.ts';
import { unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { MIB } from '../../base/limits.ts';
import { DirtyBuffer } from '../../content/dirty-buffer.ts';
import { fetchExtents } from '../../content/extents.ts';
import { chunkOf, extentsIn } from '../../core/namespace/extents.ts';
import type { BlockService } from '../../ports/block-service.ts';
import type { InheritedCommit, MetaService } from '../../ports/meta-service.ts';
import { freeDoubt } from '../state/commits.ts';
import type { IntentLog } from '../state/intent-log.ts';
import type { WriteIntent } from '../state/kinds.ts';
import type { InheritedWrites } from '../state/writes.ts';
import type { DirtyBudget } from './dirty-budget.ts';
import type { InodeState } from './inode-state.ts';
import type { InodeTable } from './inode-table.ts';
import type { KernelCache } from './kernel-cache.ts';
import type { VfsOptions } from './options.ts';
import { sizeWithLayers } from './overlay.ts';
import type { DoubtfulCommit, WriteSlice } from './write-slice.ts';

/** Bytes of a file that are searched for an append. Calls on the file wait meanwhile. */
const SEARCH_BYTES_MAX = 1024 * MIB;

interface Components {
  readonly meta: MetaService;
  readonly blocks: BlockService;
  readonly budget: DirtyBudget;
  readonly kernel: KernelCache;
  readonly options: VfsOptions;
  readonly inodes: InodeTable;
  readonly intents: IntentLog | undefined;
}

/**
 * A commit that an earlier worker had in flight is in doubt, as after a timeout. Its slices are the
 * oldest of their file.
 */
export function inheritDoubt(
  core: Components,
  { purpose, outcome }: InheritedCommit,
  inherited: InheritedWrites,
  stateFor: (write: WriteIntent) => InodeState,
): void {
  const { slices = [], sizeBefore = 0 } = purpose;
  const group: WriteSlice[] = [];
  const truncated = new Set<WriteSlice>();
  let state: InodeState | undefined;
  for (const { records, op } of slices) {
    const buffer = new DirtyBuffer(core.options.blockSizeBytes, core.inodes.memory);
    const writes = inherited.take(records, buffer);
    for (const { value } of writes) state = stateFor(value);
    const slice = state?.restoreSlice(buffer, writes, records);
    if (slice === undefined) continue;
    if (op === undefined) truncated.add(slice);
    else group.push(slice);
  }
  if (state === undefined) freeDoubt(core.intents, purpose);
  else state.doubt = { group, truncated, sizeBefore, outcome, purpose };
}

/**
 * Ends `state.doubt`. If its commit has taken effect, the slices leave the overlay. Throws FsError,
 * and the doubt then stays. The caller must hold the inode's commit lock.
 */
export async function settleDoubt(core: Components, state: InodeState): Promise<void> {
  const { doubt, ino } = state;
  if (doubt === undefined) return;
  const outcome = await doubt.outcome();
  if (outcome === 'applied' || (outcome === 'unknown' && (await hasAppends(core, state, doubt)))) {
    state.adopt(await core.meta.getattr(ino));
    core.budget.release(state.removeSlices(new Set([...doubt.group, ...doubt.truncated])));
    state.resetAttempts();
    core.kernel.dropPages(ino);
  }
  state.endDoubt();
}

/**
 * Whether the bytes that the commit appends are in the file, behind its earlier end. Extents would
 * not tell, because any mount may compact them.
 */
async function hasAppends(core: Components, state: InodeState, doubt: DoubtfulCommit): Promise<boolean> {
  const { group, sizeBefore } = doubt;
  const ino = (state.saved.copy || state.ino) as Ino;
  const { blockSizeBytes } = core.options;
  const first = group.findIndex(({ kind }) => kind === 'append');
  if (first < 0) return false;
  const wanted = firstBytes(group.slice(first), blockSizeBytes);
  let from = sizeWithLayers(group.slice(0, first), sizeBefore);
  const end = Math.min((await core.meta.getattr(ino)).size, from + SEARCH_BYTES_MAX);
  let seen: Buffer = Buffer.alloc(0);
  while (from < end) {
    const to = Math.min(end, from - (from % blockSizeBytes) + blockSizeBytes);
    const layout = await core.meta.getChunks(ino, chunkOf(from), 1).catch(unless('EACCES'));
    // A squashed key may be allowed only to write the file. A second copy is better than none.
    if (layout === undefined) return false;
    const [chunk] = layout.chunks;
    const pieces = await fetchExtents(core, extentsIn(chunk?.extents ?? [], from, to));
    // The append may begin in the window before.
    const kept = seen.subarray(-wanted.length);
    seen = Buffer.alloc(kept.length + to - from);
    seen.set(kept);
    for (const { offset, data } of pieces) seen.set(data, kept.length + offset - from);
    if (seen.includes(wanted)) return true;
    from = to;
  }
  return false;
}

function firstBytes(appends: readonly WriteSlice[], bytesMax: number): Buffer {
  const parts = appends.flatMap(({ buffer }) => buffer.pieces(0, bytesMax).map(({ data }) => data));
  return Buffer.concat(parts, Math.min(totalLength(parts), bytesMax));
}
