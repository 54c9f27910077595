import { assert } from '../../base/assert.ts';
import { concatBytes } from '../../base/bytes.ts';
import type { Ino } from '../../base/ids.ts';
import { cutIntoBlocks } from '../../content/block-cutter.ts';
import { keptBlocks } from '../../content/block-upload.ts';
import { inlineExtent, type Piece } from '../../content/extents.ts';
import { smallExtents } from '../../content/small-files.ts';
import { needsQuota } from '../../core/space/admission.ts';
import type { Extent, Op } from '../../gen/ringfs/v1/namespace.ts';
import type { Call, SliceRecords } from '../../ports/intents.ts';
import type { CommitOptions, LockGuard, UnstoredBlocks } from '../../ports/meta-service.ts';
import { purposeOf } from '../state/steps.ts';
import type { Committed, VfsCore } from './core.ts';
import type { InodeState } from './inode-state.ts';
import { appendExtents, writeExtents } from './op.ts';
import { holdAll, type WriteSlice } from './write-slice.ts';

const NO_SLICES: ReadonlySet<WriteSlice> = new Set();

export interface SliceCommit {
  readonly group: readonly WriteSlice[];
  /** The conflict copy that gets the slices in place of their file. */
  readonly copy?: Ino | undefined;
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
  const ops = [...group.map((slice) => sliceOp(slice, commit.copy ?? state.ino, core)), ...extra];
  const sizeBefore = state.attr.size;
  let settle = (): void => undefined;
  if (group.some((slice) => slice.kind === 'append')) {
    const settled = new Promise<void>((resolve) => {
      settle = resolve;
    });
    state.appending = { dataVersion: state.attr.dataVersion, settled };
  }
  const purpose = core.intents && {
    ...purposeOf(commit.call, extra),
    slices: recordsOf(group, truncated),
    sizeBefore,
  };
  // The slices may be dropped while the commit waits.
  const release = holdAll(group);
  try {
    return await core.commit(ops, {
      sameSession: state.exclusiveLocks > 0,
      ...(!needsQuota(extra) && { credited: true }),
      guard: commit.guard,
      mayBeRefused: () => commit.copy === undefined && core.mayLackRight(state),
      purpose,
      synced: commit.synced,
      uid: state.writer,
      signal: commit.signal,
      ...blocksOf(core, group, commit.unstored),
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
  } catch (thrown) {
    commit.unstored?.release();
    throw thrown;
  } finally {
    state.appending = undefined;
    release();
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
  if (moved || commit.copy !== undefined) core.kernel.dropPages(state.ino);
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
function sliceExtents(slice: WriteSlice, { inodes, blocks }: VfsCore): Extent[] {
  const { storage } = slice;
  assert(storage.state !== 'waiting', 'the slice is not stored');
  if (storage.state === 'blocks') return storage.upload.extents();
  // The change may outlive the slice.
  const pieces = [...slice.buffer.runs()].map(({ offset, length, data }) => {
    return { offset, data: inodes.memory.lasting(data.subarray(0, length)) };
  });
  if (storage.state === 'inline' && blocks.sealing === undefined) return inlineExtents(pieces);
  assert(slice.buffer.end === slice.bytes, 'the slice is the whole content of a file');
  const content = pieces.length === 1 ? pieces[0]!.data : concatBytes(pieces.map(({ data }) => data));
  return smallExtents(blocks, content, storage.state === 'packable');
}

function inlineExtents(pieces: readonly Piece[]): Extent[] {
  const out: Extent[] = [];
  for (const { offset, data } of pieces) {
    const last = out.at(-1);
    if (last && last.offset + last.length === offset) {
      out[out.length - 1] = inlineExtent(last.offset, concatBytes([last.inline, data]));
    } else {
      out.push(inlineExtent(offset, data));
    }
  }
  return out;
}

function sliceOp(slice: WriteSlice, ino: number, core: VfsCore): Op {
  const extents = sliceExtents(slice, core);
  const { mtime, clearSuidSgid } = slice;
  if (slice.kind === 'append') return appendExtents({ ino, extents, mtime, clearSuidSgid });
  return writeExtents({ ino, extents, mtime, clearSuidSgid, keepSize: false, keepTimes: false });
}

/**
 * The blocks of one commit. They may have to be put again until the cluster has applied it, so a
 * pending change pins their content.
 */
function blocksOf(
  core: VfsCore,
  group: readonly WriteSlice[],
  unstored: UnstoredBlocks | undefined,
): Pick<CommitOptions, 'uploadedAt' | 'blocks'> {
  const starts = group.flatMap(({ storage }) =>
    storage.state === 'blocks' ? [storage.upload.uploadedAt] : [],
  );
  if (starts.length === 0) return {};
  const { inodes, options } = core;
  const slices = group.filter(({ storage }) => storage.state === 'blocks');
  const bytes = slices.reduce((sum, slice) => sum + slice.bytes, 0);
  const pin = (): (() => void) => {
    const release = holdAll(slices);
    inodes.memory.pinnedBytes += bytes;
    return () => {
      inodes.memory.pinnedBytes -= bytes;
      release();
      core.budget.wake();
    };
  };
  const kept = keptBlocks(core, bytes, () =>
    slices.flatMap(({ buffer }) => {
      assert(!buffer.isReleased, 'the content of a change is pinned');
      return cutIntoBlocks(buffer.runs(), options.blockSizeBytes).map(({ data }) => data);
    }),
  );
  const uploadAgain = (): Promise<number> => kept.uploadAgain().finally(holdAll(slices));
  return { uploadedAt: Math.min(...starts), blocks: { ...kept, uploadAgain, unstored, pin } };
}
