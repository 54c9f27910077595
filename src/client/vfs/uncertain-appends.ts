/** Appends whose commit got no answer. The committed file may or may not have them. */
import { CHUNKS_PER_REPLY_MAX } from '../../base/limits.ts';
import { chunkOf } from '../../core/namespace/extents.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../ports/meta-service.ts';
import type { DirtyBudget } from './dirty-budget.ts';
import type { InodeState } from './inode-state.ts';
import type { KernelCache } from './kernel-cache.ts';
import { findAppended } from './slice-ops.ts';

interface SearchComponents {
  readonly meta: MetaService;
  readonly budget: DirtyBudget;
  readonly kernel: KernelCache;
}

/**
 * Looks for the uncertain appends in the file, and removes those that it has from the overlay.
 * Adopts and returns the attributes of the file that was searched. Undefined: no append is
 * uncertain. The caller must hold the inode's commit lock.
 */
export async function removeAppliedAppends(
  { meta, budget, kernel }: SearchComponents,
  state: InodeState,
): Promise<Attr | undefined> {
  const first = state.uncertainAppend?.uncertainFrom;
  if (first === undefined) return undefined;
  const { chunks, attr } = await meta.getChunks(state.ino, chunkOf(first), CHUNKS_PER_REPLY_MAX);
  const extents = chunks.flatMap((chunk) => chunk.extents);
  // Slices may have been dropped meanwhile, because their lock was lost.
  for (let slice = state.uncertainAppend; slice !== undefined; slice = state.uncertainAppend) {
    const from = slice.uncertainFrom ?? 0;
    const tail = extents.filter((e) => e.offset + e.length > from);
    const offset = findAppended(slice, tail, from);
    if (offset === undefined) break;
    searchFrom(state, offset + slice.bytes);
    budget.release(state.removeSlices(new Set([slice])));
    state.resetAttempts();
    kernel.dropPages(state.ino);
  }
  state.adopt(attr);
  return attr;
}

/** An append ends at `end`. Later ones may have equal bytes, so they are looked for behind it. */
export function searchFrom(state: InodeState, end: number): void {
  for (const slice of state.slices) {
    if (slice.uncertainFrom !== undefined) slice.uncertainFrom = Math.max(slice.uncertainFrom, end);
  }
}
