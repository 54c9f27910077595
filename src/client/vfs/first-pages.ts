import { KIB } from '../../base/limits.ts';
import { contentIn, nameOf } from '../../content/extents.ts';
import { storedLength } from '../../core/namespace/extents.ts';
import type { Extent } from '../../gen/ringfs/v1/namespace.ts';
import type { VfsCore } from './core.ts';
import type { OpenFile } from './open-file.ts';

/** To copy so much costs about as much as one request. The program may read less. */
export const FIRST_PAGES_BYTES_MAX = 128 * KIB;

/** See FileSystem.firstPages. */
export function firstPages(core: VfsCore, { state, writable }: OpenFile): Uint8Array[] | undefined {
  const { ino, size, dataVersion } = state.attr;
  if (writable || size === 0 || size > FIRST_PAGES_BYTES_MAX || state.dirty || state.stale) return undefined;
  if (!core.kernel.awaitsFirstPages(ino, dataVersion, state.handles)) return undefined;
  // Only a lease tells of the next change.
  if (core.meta.cached?.attr(ino)?.dataVersion !== dataVersion) return undefined;
  const pieces: Uint8Array[] = [];
  let end = 0;
  let bytesInBlocks = 0;
  for (const extent of core.meta.cachedChunks(state.attr, 0, 1)?.[0]?.extents ?? []) {
    const piece = extent.offset === end ? contentOf(core, extent) : undefined;
    if (piece === undefined) return undefined;
    pieces.push(piece);
    end += piece.length;
    if (extent.inline.length === 0) bytesInBlocks += piece.length;
  }
  if (end !== size) return undefined;
  core.fileReadAhead.observe(state.attr, 0, bytesInBlocks);
  return pieces;
}

function contentOf({ blocks }: VfsCore, extent: Extent): Uint8Array | undefined {
  const block = nameOf(extent);
  const range = { offset: extent.blockOffset, length: storedLength(extent) };
  const stored = block === undefined ? extent.inline : blocks.peek(block, range);
  try {
    return stored && contentIn(blocks, extent, stored);
  } catch {
    // The read of the program reports the damage.
    return undefined;
  }
}
