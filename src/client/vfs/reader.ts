import { asFsError, FsError } from '../../base/errno.ts';
import type { Pins } from '../../base/pins.ts';
import { fetchExtents, nameOf, type Piece } from '../../content/extents.ts';
import { chunkOf, chunkStart } from '../../core/namespace/extents.ts';
import type { Extent } from '../../gen/ringfs/v1/namespace.ts';
import type { BlockName } from '../../ports/block-service.ts';
import type { VfsContext } from './context.ts';
import type { VfsCore } from './core.ts';
import { cachedLayout, type Layout, loadLayout } from './fetch.ts';
import { locksLostError, staleError } from './handle-table.ts';
import type { InodeState } from './inode-state.ts';
import { VFS_READ_ATTEMPTS_MAX } from './limits.ts';
import type { OpenFile } from './open-file.ts';
import type { Range } from './overlay.ts';
import { blocksWorthFetching } from './planned-reads.ts';
import type { Window } from './read-ahead.ts';
import { interruptible } from './wait.ts';

const ZEROS = new Uint8Array(128 * 1024);
const NOTHING: readonly Uint8Array[] = [];
/** Times that a read starts over because the file has grown. Writers may never pause. */
const GROWTH_ROUNDS_MAX = 3;

interface Wanted {
  readonly offset: number;
  readonly length: number;
  readonly ahead: Window | undefined;
}

interface ReadPlan {
  readonly from: number;
  readonly to: number;
  /** Unflushed bytes. */
  readonly pieces: readonly Piece[];
  /** Committed bytes. A range in neither list is a hole. */
  readonly extents: readonly Extent[];
  readonly dataVersion: number;
}

/**
 * read(2): unflushed writes over committed extents over zeros, as views. Waits for a flush only if
 * it reaches uncommitted appends.
 */
export async function readFile(
  ctx: VfsContext,
  file: OpenFile,
  offset: number,
  length: number,
  pins?: Pins,
): Promise<readonly Uint8Array[]> {
  const { state } = file;
  const ahead = file.readAhead.observe(offset, length);
  for (let round = 0; ; round++) {
    if (offset + length > placedEnd(state)) await placeAppends(ctx, state);
    const pieces = await readPlaced(ctx, file, { offset, length, ahead }, pins);
    // Another program may have written since. The read itself may have shown the loss.
    if (file.saved.locksLost) throw locksLostError();
    // The kernel fills a short read up with zeros. They show if it has learned a larger size since.
    const end = pieces.reduce((sum, piece) => sum + piece.length, offset);
    if (end === offset + length || end >= state.size() || round === GROWTH_ROUNDS_MAX) {
      ctx.core.load.read(file.opener ?? ctx.caller, file.place, end - offset);
      if (file.countsAsUse) ctx.core.reads.note(state.attr);
      return pieces;
    }
  }
}

/**
 * The offset up to which a read may go. A reader that saw an append before its commit could see it
 * again at its final place. Temporary files and data that cannot be stored are shown as they are.
 */
const placedEnd = (state: InodeState): number =>
  state.unnamed || state.isRefused ? Number.POSITIVE_INFINITY : state.appendsFrom();

async function placeAppends({ writeBack, signal }: VfsContext, state: InodeState): Promise<void> {
  try {
    await interruptible(writeBack.flush(state, { ahead: true }), signal);
  } catch (error) {
    // The handles of the writers report all other errors.
    if (signal?.aborted === true || asFsError(error).code === 'ETIMEDOUT') throw error;
  }
}

async function readPlaced(
  ctx: VfsContext,
  file: OpenFile,
  wanted: Wanted,
  pins: Pins | undefined,
): Promise<readonly Uint8Array[]> {
  const { core, signal } = ctx;
  for (let attempt = 1; ; attempt++) {
    const plan = planFromCache(core, file, wanted) ?? (await loadPlan(ctx, file, wanted));
    if (file.state.stale) throw staleError();
    if (plan.from >= plan.to) return NOTHING;
    if (attempt === 1) core.fileReadAhead.observe(file.state.attr, plan.from, bytesInBlocks(plan.extents));
    try {
      const pieces = await fetchExtents(core, plan.extents, signal, pins);
      // A recovery drops the pages while the kernel copies them. read(2) would return only a part.
      if (file.state.stale) throw staleError();
      // The kernel keeps the pages. Nothing would tell it about the next change.
      if (!core.meta.watches(file.state.ino)) core.kernel.dropPages(file.state.ino);
      return assemble(plan, pieces);
    } catch (thrown) {
      // If the file was rewritten in the meantime, its old blocks may be deleted. Then the read
      // starts over.
      const error = asFsError(thrown);
      if (error.code !== 'EIO' || attempt >= VFS_READ_ATTEMPTS_MAX) throw error;
      // After a purge, a file of the past may lie in another pack too.
      if (attempt === 1) core.meta.dropCache?.();
      const attr = await core.freshAttr(file.state, signal);
      if (attr.dataVersion !== plan.dataVersion) continue;
      // A file moves to another pack without a new version.
      if (attempt > 1 || !plan.extents.some(({ packable }) => packable)) throw error;
    }
  }
}

function hasFreshAttr(core: VfsCore, { ino }: InodeState): boolean {
  const cached = core.meta.cached?.attr(ino);
  return cached !== undefined && core.tryView(cached) !== undefined;
}

function planFromCache(core: VfsCore, file: OpenFile, wanted: Wanted): ReadPlan | undefined {
  const plan = hasFreshAttr(core, file.state) ? planRead(core, file, wanted, undefined) : undefined;
  return plan === undefined || 'lacks' in plan ? undefined : plan;
}

async function loadPlan({ core, signal }: VfsContext, file: OpenFile, wanted: Wanted): Promise<ReadPlan> {
  if (!hasFreshAttr(core, file.state)) await core.freshAttr(file.state, signal);
  let layout: Layout | undefined;
  for (let attempt = 0; attempt < VFS_READ_ATTEMPTS_MAX; attempt++) {
    const plan = planRead(core, file, wanted, layout);
    if (!('lacks' in plan)) return plan;
    layout = await loadLayout(core, file.state, plan.lacks, signal);
  }
  throw new FsError('EIO', 'the file changes faster than it can be read');
}

/** Size, overlay and extents are of one moment. `lacks`: the layout of this range is not known. */
function planRead(
  core: VfsCore,
  file: OpenFile,
  { offset, length, ahead }: Wanted,
  loaded: Layout | undefined,
): ReadPlan | { readonly lacks: Range } {
  const { state } = file;
  const to = Math.min(offset + length, state.size(), placedEnd(state));
  const { dataVersion, size } = state.attr;
  if (offset >= to) return { from: offset, to: offset, pieces: [], extents: [], dataVersion };
  const { pieces, gaps } = state.overlay(offset, to);
  const committed = gaps.filter((gap) => gap.from < size);
  if (committed.length === 0) {
    const lasting = pieces.map((piece) => ({ ...piece, data: core.inodes.memory.lasting(piece.data) }));
    return { from: offset, to, pieces: lasting, extents: [], dataVersion };
  }
  // For a sequential reader, the chunk rows of its read-ahead are loaded too. They are few.
  // Without them, read-ahead would stop at the end of a chunk.
  const needed = { from: offset, to: Math.min(Math.max(committed.at(-1)!.to, ahead?.to ?? 0), size) };
  const layout = loaded?.has(state, offset, needed.to) ? loaded : cachedLayout(core, state, needed);
  if (layout === undefined) return { lacks: needed };
  const chunk = chunkOf(needed.to - 1);
  if (file.readAhead.settlesIn(chunk)) {
    core.blocks.expect(blocksOf(layout.find(chunkStart(chunk), chunkStart(chunk + 1))));
  }
  if (ahead) prefetch(core, layout, ahead);
  const extents: Extent[] = [];
  for (const gap of committed) layout.find(gap.from, Math.min(gap.to, size), extents);
  // A write may change the unflushed bytes in place while the blocks are fetched.
  const copies = pieces.map((piece) => ({ ...piece, data: new Uint8Array(piece.data) }));
  return { from: offset, to, pieces: copies, extents, dataVersion };
}

function prefetch(core: VfsCore, layout: Layout, { from, to, isAnnounced }: Window): void {
  const extents = layout.find(from, to);
  const blocks = isAnnounced === true ? blocksWorthFetching(extents).keys() : blocksOf(extents);
  for (const block of blocks) void core.blocks.prefetch(block, true);
}

function blocksOf(extents: readonly Extent[]): BlockName[] {
  return [...new Set(extents.flatMap((extent) => nameOf(extent) ?? []))];
}

function bytesInBlocks(extents: readonly Extent[]): number {
  return extents.reduce((sum, { length, inline }) => sum + (inline.length > 0 ? 0 : length), 0);
}

function assemble(plan: ReadPlan, committed: readonly Piece[]): Uint8Array[] {
  const all = [...plan.pieces, ...committed].sort((a, b) => a.offset - b.offset);
  const out: Uint8Array[] = [];
  let at = plan.from;
  for (const { offset, data } of all) {
    pushZeros(out, offset - at);
    out.push(data);
    at = offset + data.length;
  }
  pushZeros(out, plan.to - at);
  return out;
}

function pushZeros(out: Uint8Array[], length: number): void {
  for (let left = length; left > 0; left -= ZEROS.length) {
    out.push(left >= ZEROS.length ? ZEROS : ZEROS.subarray(0, left));
  }
}
