import { FsError } from '../../../base/errno.ts';
import { CHUNKS_PER_REQUEST } from '../../../base/limits.ts';
import { chunkOf, chunkStart } from '../../../core/namespace/extents.ts';
import type { Extent } from '../../../gen/ringfs/v1/namespace.ts';
import type { VfsContext } from '../context.ts';
import { type Layout, loadLayout } from '../fetch.ts';
import type { InodeState } from '../inode-state.ts';
import { VFS_READ_ATTEMPTS_MAX } from '../limits.ts';
import { mayHideStores } from '../mapped-files.ts';
import type { OpenFile } from '../open-file.ts';
import { interruptible } from '../wait.ts';

/** A hole may have stores of a map, and cp(1) would leave them out. */
async function fetchStores({ writeBack, signal }: VfsContext, state: InodeState): Promise<void> {
  if (mayHideStores(state)) await interruptible(writeBack.mapped.fetchStores(state), signal);
}

/**
 * lseek(2) with SEEK_DATA: the first byte at or after `offset` that is not in a hole. Unflushed
 * bytes count as data. Throws ENXIO if no data follows.
 *
 * If other clients change the file during the search, there is no common snapshot: each chunk is
 * searched as it is at that time.
 */
export async function seekData(ctx: VfsContext, { state }: OpenFile, offset: number): Promise<number> {
  await fetchStores(ctx, state);
  await ctx.core.freshAttr(state, ctx.signal);
  const layouts = new Layouts(ctx, state);
  for (let at = offset; ; ) {
    while (!layouts.has(at)) await layouts.load(at, at + 1);
    const size = state.size();
    if (at < 0 || at >= size) throw new FsError('ENXIO');
    // Nothing is awaited until `nextChunk`. So size, unflushed bytes and extents are of one moment.
    const unflushed = state.overlay(at, size).pieces[0]?.offset ?? size;
    const chunkEnd = Math.min(chunkStart(chunkOf(at) + 1), state.attr.size);
    const committed = at < chunkEnd ? layouts.find(at, chunkEnd)[0]?.offset : undefined;
    const here = Math.min(unflushed, committed ?? size);
    if (here < Math.max(chunkEnd, at + 1)) return here;
    if (chunkEnd >= state.attr.size) {
      if (unflushed < size) return unflushed;
      throw new FsError('ENXIO');
    }
    const next = await ctx.core.meta.nextChunk(state.ino, chunkOf(at) + 1, ctx.signal);
    // The search starts again from there, because the file may have changed during the await.
    at = Math.min(unflushed, next === undefined ? Number.POSITIVE_INFINITY : chunkStart(next), state.size());
  }
}

/**
 * lseek(2) with SEEK_HOLE: the first byte at or after `offset` that is in a hole. The end of the
 * file counts as a hole. Throws ENXIO if `offset` is at or after the end.
 */
export async function seekHole(ctx: VfsContext, { state }: OpenFile, offset: number): Promise<number> {
  await fetchStores(ctx, state);
  await ctx.core.freshAttr(state, ctx.signal);
  if (offset < 0 || offset >= state.size()) throw new FsError('ENXIO');
  const layouts = new Layouts(ctx, state);
  for (let at = offset; ; ) {
    while (!layouts.has(at)) await layouts.load(at, chunkStart(chunkOf(at) + CHUNKS_PER_REQUEST));
    const size = state.size();
    if (at >= size) return size;
    const to = Math.min(chunkStart(chunkOf(at) + 1), size);
    const hole = firstGap(state, layouts, at, to);
    if (hole !== undefined) return hole;
    at = to;
  }
}

/**
 * The first byte of [from, to) that neither unflushed bytes nor extents cover. The range must lie
 * within one chunk.
 */
function firstGap(state: InodeState, layouts: Layouts, from: number, to: number): number | undefined {
  for (const gap of state.overlay(from, to).gaps) {
    const end = Math.min(gap.to, state.attr.size);
    let at = gap.from;
    if (at < end) {
      for (const extent of layouts.find(at, end)) {
        if (extent.offset > at) return at;
        at = extent.offset + extent.length;
      }
    }
    if (at < gap.to) return at;
  }
  return undefined;
}

/** The layouts that one search goes through, one after the other. */
class Layouts {
  readonly #ctx: VfsContext;
  readonly #state: InodeState;
  #layout: Layout | undefined;
  /** Loads since the last one that could be used. */
  #attempts = 0;

  constructor(ctx: VfsContext, state: InodeState) {
    this.#ctx = ctx;
    this.#state = state;
  }

  /** Whether `find` knows the chunk of `at`, or `at` is outside the committed file. */
  has(at: number): boolean {
    const state = this.#state;
    const has = at < 0 || at >= state.attr.size || this.#layout?.has(state, at, at + 1) === true;
    if (has) this.#attempts = 0;
    return has;
  }

  /** Loads the chunks from `at` up to `to`. Throws EIO after too many attempts. */
  async load(at: number, to: number): Promise<void> {
    if (++this.#attempts > VFS_READ_ATTEMPTS_MAX) {
      throw new FsError('EIO', 'the file changes faster than it can be searched');
    }
    const range = { from: at, to: Math.min(to, this.#state.attr.size) };
    this.#layout = await loadLayout(this.#ctx.core, this.#state, range, this.#ctx.signal);
  }

  find(from: number, to: number): Extent[] {
    return this.#layout?.find(from, to) ?? [];
  }
}
