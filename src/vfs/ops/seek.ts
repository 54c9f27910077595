import { FsError } from '../../base/errno.ts';
import { CHUNK_SIZE_BYTES, CHUNKS_PER_REPLY_MAX } from '../../base/limits.ts';
import { chunkOf } from '../../core/namespace/extents.ts';
import type { VfsContext } from '../context.ts';
import { loadLayout } from '../fetch.ts';
import type { OpenFile } from '../handle-table.ts';
import type { InodeState } from '../inode-state.ts';
import type { Layout } from '../layout.ts';
import { VFS_READ_ATTEMPTS_MAX } from '../limits.ts';

/** Offset of the first byte of a chunk. */
const chunkStart = (chunk: number): number => chunk * CHUNK_SIZE_BYTES;

/**
 * lseek(2) with SEEK_DATA: the first byte at or after `offset` that is not in a hole. Unflushed
 * bytes count as data. Throws ENXIO if no data follows.
 *
 * If other clients change the file during the search, there is no common snapshot: each chunk is
 * searched as it is at that time.
 */
export async function seekData(ctx: VfsContext, { state }: OpenFile, offset: number): Promise<number> {
  await ctx.core.freshAttr(state, ctx.signal);
  let at = offset;
  for (;;) {
    const layout = await layoutAt(ctx, state, at, at + 1);
    const size = state.size();
    if (at < 0 || at >= size) throw new FsError('ENXIO');
    // Nothing is awaited until `nextChunk`. So size, unflushed bytes and extents are of one moment.
    const unflushed = state.overlay(at, size).pieces[0]?.offset ?? size;
    const chunkEnd = Math.min(chunkStart(chunkOf(at) + 1), state.attr.size);
    const committed = at < chunkEnd ? layout?.find(at, chunkEnd)[0]?.offset : undefined;
    const here = Math.min(unflushed, committed ?? size);
    if (here < Math.max(chunkEnd, at + 1)) return here;
    if (chunkEnd >= state.attr.size) {
      if (unflushed < size) return unflushed;
      throw new FsError('ENXIO');
    }
    const next = await nextChunk(ctx, state, layout, chunkOf(at) + 1);
    // The search starts again from there, because the file may have changed during the await.
    at = Math.min(unflushed, next === undefined ? Number.POSITIVE_INFINITY : chunkStart(next), state.size());
  }
}

/**
 * lseek(2) with SEEK_HOLE: the first byte at or after `offset` that is in a hole. The end of the
 * file counts as a hole. Throws ENXIO if `offset` is at or after the end.
 */
export async function seekHole(ctx: VfsContext, { state }: OpenFile, offset: number): Promise<number> {
  await ctx.core.freshAttr(state, ctx.signal);
  if (offset < 0 || offset >= state.size()) throw new FsError('ENXIO');
  let at = offset;
  for (;;) {
    const ahead = at + (CHUNKS_PER_REPLY_MAX - 1) * CHUNK_SIZE_BYTES;
    const layout = await layoutAt(ctx, state, at, ahead);
    const size = state.size();
    if (at >= size) return size;
    const to = Math.min(chunkStart(chunkOf(at) + 1), size);
    const hole = firstGap(state, layout, at, to);
    if (hole !== undefined) return hole;
    at = to;
  }
}

/**
 * The first byte of [from, to) that neither unflushed bytes nor extents cover. The range must lie
 * within one chunk.
 */
function firstGap(
  state: InodeState,
  layout: Layout | undefined,
  from: number,
  to: number,
): number | undefined {
  for (const gap of state.overlay(from, to).gaps) {
    const end = Math.min(gap.to, state.attr.size);
    let at = gap.from;
    if (at < end) {
      for (const extent of layout?.find(at, end) ?? []) {
        if (extent.offset > at) return at;
        at = extent.offset + extent.length;
      }
    }
    if (at < gap.to) return at;
  }
  return undefined;
}

/**
 * The layout, with the chunk of `at` loaded. If that chunk has to be loaded, the chunks up to
 * `ahead` are loaded with it. Undefined if `at` is outside the committed file.
 */
async function layoutAt(
  { core, signal }: VfsContext,
  state: InodeState,
  at: number,
  ahead: number,
): Promise<Layout | undefined> {
  for (let attempt = 0; attempt < VFS_READ_ATTEMPTS_MAX; attempt++) {
    if (at < 0 || at >= state.attr.size) return undefined;
    const { layout, attr } = state;
    if (layout?.dataVersion === attr.dataVersion && layout.has(chunkOf(at))) return layout;
    await loadLayout(core, state, at, Math.min(Math.max(ahead, at + 1), attr.size), signal);
  }
  throw new FsError('EIO', 'the file changes faster than it can be searched');
}

/** The first chunk with extents, from `first` on. Undefined if there is none. */
async function nextChunk(
  { core, signal }: VfsContext,
  state: InodeState,
  layout: Layout | undefined,
  first: number,
): Promise<number | undefined> {
  const known = layout?.nextChunk(first);
  return known === 'unknown' || layout === undefined
    ? await core.meta.nextChunk(state.ino, first, signal)
    : known;
}
