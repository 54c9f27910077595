import { assert } from '../../base/assert.ts';
import { needsQuota } from '../../core/space/admission.ts';
import type { Op } from '../../gen/ringfs/v1/namespace.ts';
import type { Call, SliceRecords } from '../../ports/intents.ts';
import type { LockGuard, UnstoredBlocks } from '../../ports/meta-service.ts';
import { CommittedContent } from './committed-content.ts';
import type { Committed, VfsCore } from './core.ts';
import type { InodeState } from './inode-state.ts';
import { sliceOp } from './slice-ops.ts';
import { purposeOf } from './takeover/steps.ts';
import type { WriteSlice } from './write-slice.ts';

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
