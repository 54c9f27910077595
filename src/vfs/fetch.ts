import type { BlockId } from '../base/ids.ts';
import { CHUNKS_PER_REPLY_MAX } from '../base/limits.ts';
import { chunkOf } from '../core/namespace/extents.ts';
import type { VfsCore } from './core.ts';
import type { Piece } from './dirty-buffer.ts';
import type { InodeState } from './inode-state.ts';
import { Layout, type MappedExtent, mapExtent } from './layout.ts';
import type { Range } from './overlay.ts';

/** The bytes of the extents, as views into their blocks. The blocks are read in parallel. */
export async function fetchExtents(
  core: VfsCore,
  extents: readonly MappedExtent[],
  signal?: AbortSignal,
): Promise<Piece[]> {
  // One read for each block, from the first needed byte to the last one.
  const needed = new Map<BlockId, Range>();
  for (const { block, blockOffset, length } of extents) {
    if (!block) continue;
    const { from, to } = needed.get(block) ?? { from: blockOffset, to: 0 };
    needed.set(block, { from: Math.min(from, blockOffset), to: Math.max(to, blockOffset + length) });
  }
  const content = new Map<BlockId, { readonly from: number; readonly data: Uint8Array }>();
  await Promise.all(
    [...needed].map(async ([id, { from, to }]) => {
      const data = await core.blocks.read(id, { offset: from, length: to - from }, signal);
      content.set(id, { from, data });
    }),
  );
  return extents.map(({ offset, length, block, blockOffset, inline }) => {
    const { from, data } = block ? content.get(block)! : { from: 0, data: inline };
    return { offset, data: data.subarray(blockOffset - from, blockOffset - from + length) };
  });
}

/**
 * Loads missing chunks of the layout for [from, to), at most CHUNKS_PER_REPLY_MAX of them. If it
 * loads any, `state.attr` is at least as new as this call afterwards.
 */
export async function loadLayout(
  core: VfsCore,
  state: InodeState,
  from: number,
  to: number,
  signal?: AbortSignal,
): Promise<void> {
  const last = chunkOf(to - 1);
  const current = state.layout?.dataVersion === state.attr.dataVersion ? state.layout : undefined;
  const first = current ? current.firstMissing(chunkOf(from), last) : chunkOf(from);
  if (first === undefined) return;
  const count = Math.min(last - first + 1, CHUNKS_PER_REPLY_MAX);
  const { chunks, attr } = await core.meta.getChunks(state.ino, first, count, signal);
  await core.adoptFetched(state, attr, signal);
  // The attributes and chunks are of one moment. A commit in the meantime may have made them stale.
  if (attr.dataVersion !== state.attr.dataVersion) return;
  if (state.layout?.dataVersion !== attr.dataVersion) state.layout = new Layout(attr.dataVersion, false);
  const layout = state.layout;
  for (let index = first; index < first + count; index++) {
    const extents = chunks.find((chunk) => chunk.index === index)?.extents ?? [];
    layout.setChunk(index, extents.map(mapExtent));
  }
}
