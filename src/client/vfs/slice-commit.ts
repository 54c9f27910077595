import { asFsError, FsError } from '../../base/errno.ts';
import { needsQuota } from '../../core/space/admission.ts';
import type { Op } from '../../gen/ringfs/v1/namespace.ts';
import { KeyRefused } from '../../ports/key-refused.ts';
import { PreconditionFailed, type UnstoredBlocks } from '../../ports/meta-service.ts';
import { CommittedContent } from './committed-content.ts';
import type { Committed, VfsCore } from './core.ts';
import type { InodeState } from './inode-state.ts';
import { VFS_APPEND_ATTEMPTS_MAX } from './limits.ts';
import { sizeWithLayers } from './overlay.ts';
import { sliceExtents, sliceOp } from './slice-ops.ts';
import { removeAppliedAppends, searchFrom } from './uncertain-appends.ts';
import type { WriteSlice } from './write-slice.ts';

export interface SliceCommit {
  readonly group: readonly WriteSlice[];
  readonly extra?: readonly Op[] | undefined;
  /** Slices that `extra` cuts off. They are dropped when the commit succeeds. */
  readonly truncated?: ReadonlySet<WriteSlice> | undefined;
  /** The commit takes effect only if the inode still has this version. */
  readonly ifVersion?: number | undefined;
  readonly signal?: AbortSignal | undefined;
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
  const { group, extra = [] } = commit;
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
  try {
    const committed = await core.commit(ops, {
      sameSession: state.exclusiveLocks > 0,
      ...(!needsQuota(extra) && { credited: true }),
      uid: state.writer,
      signal: commit.signal,
      ...content.options(commit.unstored),
      ...(commit.ifVersion === undefined
        ? {}
        : {
            preconditions: [
              { body: { $case: 'inode', value: { ino: state.ino, version: commit.ifVersion } } },
            ],
          }),
      applied: (ok) => {
        state.appending = undefined;
        applyAnswer(core, state, commit, ok);
      },
    });
    content.unpin();
    return committed;
  } catch (thrown) {
    commit.unstored?.release();
    if (thrown instanceof PreconditionFailed) throw thrown;
    const error = asFsError(thrown);
    // An append that got no answer must not simply be sent again, because it could take effect
    // twice.
    if (error.code === 'ETIMEDOUT' || error.code === 'EIO' || error instanceof KeyRefused) {
      group.forEach((slice, i) => {
        if (slice.kind === 'append') slice.uncertainFrom ??= sizeWithLayers(group.slice(0, i), sizeBefore);
      });
    }
    throw error;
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
  const { group, truncated = new Set<WriteSlice>() } = commit;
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

/**
 * Completes an append whose commit got no answer. First looks for it in the file. If it is not
 * there, commits it again, on the condition that the inode has not changed since.
 */
export async function commitAppendAgain(core: VfsCore, state: InodeState, slice: WriteSlice): Promise<void> {
  for (let attempt = 0; attempt < VFS_APPEND_ATTEMPTS_MAX; attempt++) {
    const attr = await removeAppliedAppends(core, state);
    if (attr === undefined || !state.slices.includes(slice)) return;
    try {
      await commitSlices(core, state, { group: [slice], ifVersion: attr.version });
      searchFrom(state, attr.size + slice.bytes);
      return;
    } catch (thrown) {
      if (!(thrown instanceof PreconditionFailed)) throw thrown;
    }
  }
  throw new FsError(
    'ETIMEDOUT',
    `the file changes too often to repeat an append of ${sliceExtents(slice).length} extents`,
  );
}
