import { assert } from '../../base/assert.ts';
import { concatBytes } from '../../base/bytes.ts';
import { INLINE_BYTES_MAX } from '../../base/limits.ts';
import { cutIntoBlocks } from '../../content/block-cutter.ts';
import { keptBlocks } from '../../content/block-upload.ts';
import { inlineExtent } from '../../content/extents.ts';
import { needsQuota } from '../../core/space/admission.ts';
import type { Extent, Op } from '../../gen/ringfs/v1/namespace.ts';
import type { Call, SliceRecords } from '../../ports/intents.ts';
import type { CommitOptions, LockGuard, UnstoredBlocks } from '../../ports/meta-service.ts';
import type { Committed, VfsCore } from './core.ts';
import type { InodeState } from './inode-state.ts';
import { appendExtents, writeExtents } from './op.ts';
import { purposeOf } from './takeover/steps.ts';
import { isStored, type WriteSlice } from './write-slice.ts';

const NO_SLICES: ReadonlySet<WriteSlice> = new Set();

export interface SliceCommit {
  readonly group: readonly WriteSlice[];
  readonly extra?: readonly Op[] | undefined;
  /** The call that `extra` is for. */
  readonly call?: Call | undefined;
  /** Slices that `extra` cuts off. They are dropped when the commit succeeds. */
  readonly truncated?: ReadonlySet<WriteSlice> | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly guard?: LockGuard | undefined;
  readonly synced?: boolean | undefined;
  /** Of the slices that are not stored yet. */
  readonly unstored?: UnstoredBlocks | undefined;
}

/**
 * Commits slices in order, and `extra` after them. The caller must hold the inode's commit
 * lock.
 */
export async function commitSlices(
  core: VfsCore,
  state: InodeState,
  commit: SliceCommit,
): Promise<Committed> {
  assert(state.doubt === undefined, 'a slice takes effect once');
  const { group, extra = [], truncated = NO_SLICES } = commit;
  const ops = [...group.map((slice) => sliceOp(slice, state.ino)), ...extra];
  const sizeBefore = state.attr.size;
  let settle = (): void => undefined;
  if (group.some((slice) => slice.kind === 'append')) {
    const settled = new Promise<void>((resolve) => {
      settle = resolve;
    });
    state.appending = { dataVersion: state.attr.dataVersion, settled };
  }
  const content = new CommittedContent(core, group);
  const purpose = core.intents && {
    ...purposeOf(commit.call, extra),
    slices: recordsOf(group, truncated),
    sizeBefore,
  };
  try {
    const committed = await core.commit(ops, {
      sameSession: state.exclusiveLocks > 0,
      ...(!needsQuota(extra) && { credited: true }),
      guard: commit.guard,
      purpose,
      synced: commit.synced,
      uid: state.writer,
      signal: commit.signal,
      ...content.options(commit.unstored),
      onDoubt: (outcome) => {
        if (group.length + truncated.size > 0) {
          state.doubt = { group, truncated, sizeBefore, outcome, purpose };
        }
      },
      applied: (ok) => {
        state.appending = undefined;
        applyAnswer(core, state, commit, ok);
      },
    });
    content.unpin();
    return committed;
  } catch (thrown) {
    commit.unstored?.release();
    throw thrown;
  } finally {
    state.appending = undefined;
    settle();
  }
}

/**
 * Takes the slices out of the overlay, in the turn in which the file gets its new attributes. So a
 * read sees their bytes once.
 */
function applyAnswer(core: VfsCore, state: InodeState, commit: SliceCommit, ok: Committed): void {
  const { group, truncated = NO_SLICES } = commit;
  let size = state.attr.size;
  let moved = false;
  group.forEach((slice, i) => {
    const append = slice.kind === 'append';
    const base = append ? (ok.results[i]?.offset ?? size) : 0;
    moved ||= append && base !== size;
    size = append ? base + slice.bytes : Math.max(size, slice.buffer.end);
  });
  core.budget.release(state.removeSlices(new Set([...group, ...truncated])));
  if (moved) core.kernel.dropPages(state.ino);
}

function recordsOf(group: readonly WriteSlice[], truncated: ReadonlySet<WriteSlice>): SliceRecords[] {
  const slices =
    truncated.size === 0 ? group : [...group, ...truncated].sort((a, b) => a.sequence - b.sequence);
  return slices.map((slice) => ({
    records: slice.records,
    op: truncated.has(slice) ? undefined : group.indexOf(slice),
  }));
}

/** The extents of a stored slice. The offsets of an append are relative to its start. */
function sliceExtents(slice: WriteSlice): Extent[] {
  const { storage } = slice;
  assert(storage.state !== 'waiting', 'the slice is not stored');
  if (storage.state === 'inline') return inlineExtents(slice);
  if (storage.state === 'packable') return packableExtents(slice);
  return storage.upload.extents();
}

function inlineExtents(slice: WriteSlice): Extent[] {
  const out: Extent[] = [];
  for (const run of slice.buffer.runs()) {
    const data = run.data.subarray(0, run.length);
    const last = out.at(-1);
    if (last && last.offset + last.length === run.offset) {
      out[out.length - 1] = inlineExtent(last.offset, concatBytes([last.inline, data]));
    } else {
      out.push(inlineExtent(run.offset, data));
    }
  }
  return out;
}

function packableExtents(slice: WriteSlice): Extent[] {
  const out: Extent[] = [];
  for (const { offset, length, data } of slice.buffer.runs()) {
    for (let at = 0; at < length; at += INLINE_BYTES_MAX) {
      const extent = inlineExtent(offset + at, data.subarray(at, Math.min(length, at + INLINE_BYTES_MAX)));
      extent.packable = true;
      out.push(extent);
    }
  }
  return out;
}

function sliceOp(slice: WriteSlice, ino: number): Op {
  const extents = sliceExtents(slice);
  const { mtime, clearSuidSgid } = slice;
  if (slice.kind === 'append') return appendExtents({ ino, extents, mtime, clearSuidSgid });
  return writeExtents({ ino, extents, mtime, clearSuidSgid, keepSize: false, keepTimes: false });
}

/**
 * The content of the blocks of one commit. Its memory is used again once the commit has succeeded
 * and the cluster has applied it. Until then, the blocks may have to be put again.
 */
class CommittedContent {
  readonly #core: VfsCore;
  readonly #slices: readonly WriteSlice[];
  /** The first pin is that of the commit. It stays if the commit fails. */
  #pins = 1;

  constructor(core: VfsCore, group: readonly WriteSlice[]) {
    this.#core = core;
    this.#slices = group.filter(({ storage }) => storage.state === 'blocks');
  }

  options(unstored: UnstoredBlocks | undefined): Pick<CommitOptions, 'uploadedAt' | 'blocks'> {
    const starts = this.#slices.flatMap(({ storage }) =>
      storage.state === 'blocks' ? [storage.upload.uploadedAt] : [],
    );
    if (starts.length === 0) return {};
    const bytes = this.#slices.reduce((sum, slice) => sum + slice.bytes, 0);
    const kept = keptBlocks(this.#core, bytes, () => this.#contents());
    return { uploadedAt: Math.min(...starts), blocks: { ...kept, unstored, pin: () => this.#pin(bytes) } };
  }

  #pin(bytes: number): () => void {
    const { memory } = this.#core.inodes;
    this.#pins++;
    memory.pinnedBytes += bytes;
    return () => {
      memory.pinnedBytes -= bytes;
      this.unpin();
    };
  }

  unpin(): void {
    assert(this.#pins > 0, 'each pin ends once');
    if (--this.#pins > 0) return;
    for (const { buffer } of this.#slices.filter(isStored)) {
      for (const { data } of buffer.runs()) this.#core.inodes.memory.give(data);
    }
  }

  #contents(): Uint8Array[] {
    const { inodes, options } = this.#core;
    const blocks = this.#slices.flatMap(({ buffer }) => cutIntoBlocks(buffer.runs(), options.blockSizeBytes));
    for (const { data } of blocks) inodes.memory.expose(data);
    return blocks.map(({ data }) => data);
  }
}
