import { backoffMs } from '../../base/backoff.ts';
import { asFsError, type ErrnoName, FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { chunkOf } from '../../core/namespace/extents.ts';
import type { Op } from '../../gen/ringfs/v1/namespace.ts';
import type { Call } from '../../ports/intents.ts';
import { KeyRefused } from '../../ports/key-refused.ts';
import type { LockGuard } from '../../ports/meta-service.ts';
import { BlocksMissing, PreconditionFailed } from '../../ports/meta-service.ts';
import { earlierCommit } from '../state/steps.ts';
import { BlockUploads, uploadAgain, type WriteBackCounters } from './block-uploads.ts';
import type { Compactor } from './compaction/compactor.ts';
import type { Committed, VfsCore } from './core.ts';
import { settleDoubt } from './doubtful-commit.ts';
import { locksLostError, staleError } from './handle-table.ts';
import type { InodeState } from './inode-state.ts';
import {
  COMMIT_MISSING_TRIES_MAX,
  VFS_CLOSED_FLUSH_ATTEMPTS_MAX,
  VFS_EXTENTS_PER_COMMIT_MAX,
  VFS_FAILED_FLUSH_ATTEMPTS_MAX,
  VFS_FULL_CHUNK_ATTEMPTS_MAX,
  VFS_RETRY_DELAY_MS_MAX,
  VFS_RUNS_PER_SLICE_MAX,
  VFS_SLICES_PER_COMMIT_MAX,
} from './limits.ts';
import { makeConflictCopy } from './locks/conflict-copy.ts';
import { isLost, LockLost, NO_TENURES } from './locks/tenure.ts';
import { commitSlices, type SliceCommit } from './slice-commit.ts';
import { isStored, type WriteSlice } from './write-slice.ts';

/** Operations to commit together with the flushed data. */
export interface FlushRequest {
  /** Applied after the data. */
  readonly extra?: readonly Op[];
  /** The call that `extra` is for. */
  readonly call?: Call | undefined;
  /** The size that `extra` sets. Data beyond it is not written. */
  readonly truncateTo?: number;
  /** Withdraws `extra` with EINTR, unless it is already in one commit with data. */
  readonly signal?: AbortSignal | undefined;
  /** The commit may be answered while its blocks are being put. It is durable only later anyway. */
  readonly ahead?: boolean;
  /** As in CommitOptions. */
  readonly synced?: boolean;
}

/**
 * After these errors, the data is kept and the flush is tried again. All other errors are
 * permanent.
 */
const RETRYABLE: ReadonlySet<ErrnoName> = new Set([
  'ENOSPC',
  'EDQUOT',
  'ETIMEDOUT',
  'EAGAIN',
  'EINTR',
  'EIO',
]);

export const isRetryable = (error: FsError): boolean =>
  RETRYABLE.has(error.code) || error instanceof KeyRefused;

/** The cluster cannot be used for now. The data is kept for as long as that lasts. */
export const isOutage = (error: FsError): boolean =>
  error.code === 'ETIMEDOUT' || error instanceof KeyRefused;

export interface FlusherHooks {
  /** All blocks of a slice are stored. */
  readonly onStored: (state: InodeState) => void;
  /** Data was kept after a failure, to be flushed again at `state.retryAtMs`. */
  readonly onRetry: () => void;
}

/**
 * Uploads the unflushed data of a file, and commits it. Blocks are uploaded in parallel. The
 * commits of one file happen one after another, in the order of the writes.
 */
export class Flusher {
  readonly counters: WriteBackCounters = {
    commits: 0,
    blocksPut: 0,
    bytesPut: 0,
    failures: 0,
    bytesLost: 0,
    conflicts: 0,
  };
  readonly #core: VfsCore;
  readonly #compactor: Compactor;
  readonly #uploads: BlockUploads;
  readonly #onRetry: () => void;

  constructor(core: VfsCore, compactor: Compactor, { onStored, onRetry }: FlusherHooks) {
    this.#core = core;
    this.#compactor = compactor;
    this.#uploads = new BlockUploads(core, this.counters, onStored);
    this.#onRetry = onRetry;
  }

  /** Starts to store the slices up to `through`. */
  upload(state: InodeState, through: number): void {
    this.#uploads.start(state, through);
  }

  /**
   * When it resolves, the slices up to `through` are committed. Throws the error of the commit or
   * upload, after it was recorded and logged. See WriteBack.flush for `request`.
   */
  async flush(
    state: InodeState,
    through: number,
    request: FlushRequest = {},
  ): Promise<Committed | undefined> {
    const extra = request.extra ?? [];
    const earlier = earlierCommit(this.#core.meta, request.call, extra);
    if (earlier !== undefined) return await earlier;
    this.#core.discardIfUnreachable(state);
    if (extra.length === 0 && !hasSlices(state, through)) return undefined;
    if (request.truncateTo !== 0) this.#uploads.start(state, through);
    const { lockLosses } = state;
    return await state.commitLock.run(() => this.#commitThrough(state, through, request, lockLosses));
  }

  /** The caller must hold the commit lock. `lockLosses` is the count when the flush was called. */
  async #commitThrough(
    state: InodeState,
    through: number,
    request: FlushRequest,
    lockLosses: number,
  ): Promise<Committed | undefined> {
    const { extra = [], truncateTo, signal } = request;
    let last: Committed | undefined;
    let separately = false;
    let uploadAttempts = 0;
    while (extra.length > 0 || hasSlices(state, through)) {
      if (state.doubt !== undefined) await this.#orFail(state, settleDoubt(this.#core, state));
      const guard = state.tenures.length === 0 ? undefined : this.#guard(state);
      if (state.saved.isDisplaced) {
        await this.#commitDisplaced(state);
        continue;
      }
      const truncated = truncatedSlices(state, through, truncateTo);
      const next = await this.#nextGroup(state, through, truncated, request);
      if (state.saved.isDisplaced) continue;
      // A slice that was dropped during the wait has no bytes any more.
      const group = next.filter((slice) => state.slices.includes(slice));
      const taken = new Set([...group, ...truncated]);
      const isLast = !state.slices.some((slice) => slice.sequence <= through && !taken.has(slice));
      const together = isLast && !separately;
      if (extra.length > 0 && (together || group.length === 0)) {
        if (signal?.aborted === true) throw new FsError('EINTR');
        if (state.lockLosses !== lockLosses) throw locksLostError();
        try {
          // The outcome of a commit that takes slices must be known, or they would be sent twice.
          return await this.#commitNow(state, group, {
            extra,
            call: request.call,
            truncated,
            guard,
            ...(taken.size === 0 && { signal }),
          });
        } catch (thrown) {
          const error = asFsError(thrown);
          if (error instanceof LockLost) continue;
          if (error instanceof BlocksMissing && uploadAttempts++ < COMMIT_MISSING_TRIES_MAX) {
            uploadAgain(group);
            continue;
          }
          if (group.length === 0) {
            if (await this.#makeRoomForHole(state, extra, error)) continue;
            throw error;
          }
          // The data has paid for its room, so a quota has refused `extra`.
          if (isRetryable(error) && error.code !== 'EDQUOT') throw this.#failed(state, error);
          // Either the data or `extra` may have caused the error. If they are committed separately,
          // the data may succeed, and the caller gets the error of `extra`.
          separately = true;
          continue;
        }
      }
      if (group.length === 0) continue;
      try {
        last = await this.#commit(state, group, { guard, synced: isLast && request.synced });
      } catch (thrown) {
        this.#storeAgain(state, group, thrown, uploadAttempts++);
      }
    }
    return last;
  }

  /** Undefined: the data is displaced, and needs no guard. */
  #guard(state: InodeState): LockGuard | undefined {
    if (state.saved.isDisplaced) return undefined;
    if (!state.tenures.some(isLost)) return this.#core.tenures.guard(state.tenures);
    const error = new LockLost();
    this.#core.displace(state, error);
    if (!state.dirty) throw error;
    return undefined;
  }

  /**
   * Commits all slices to a conflict copy, and then throws EIO, because the file lacks them. It
   * returns if a reintegration has made the file itself a conflict copy.
   */
  async #commitDisplaced(state: InodeState): Promise<void> {
    const core = this.#core;
    const { saved } = state;
    await this.#orFail(state, core.meta.durable());
    if (!saved.isDisplaced) return;
    if (state.isCopy && saved.copy === 0) {
      saved.isDisplaced = false;
      state.tenures = NO_TENURES;
      return;
    }
    if (saved.copy === 0) {
      const copy = await this.#orFail(state, makeConflictCopy(core, state));
      if (saved.isDisplaced) saved.copy = copy;
      this.counters.conflicts++;
    }
    for (let uploadAttempts = 0; saved.isDisplaced; ) {
      if (state.doubt !== undefined) await this.#orFail(state, settleDoubt(core, state));
      const next = await this.#nextGroup(state, state.lastSequence, new Set(), {});
      const group = next.filter((slice) => state.slices.includes(slice));
      if (group.length === 0) continue;
      await this.#commit(state, group, { copy: saved.copy as Ino }).catch((thrown: unknown) =>
        this.#storeAgain(state, group, thrown, uploadAttempts++),
      );
    }
    throw state.isDenied ? state.lastError : locksLostError();
  }

  /** Prepares the next attempt if blocks of `group` are missing. Otherwise throws `thrown`. */
  #storeAgain(state: InodeState, group: readonly WriteSlice[], thrown: unknown, attempts: number): void {
    if (!(thrown instanceof BlocksMissing)) throw thrown;
    uploadAgain(group);
    if (attempts >= COMMIT_MISSING_TRIES_MAX) throw this.#failed(state, thrown);
  }

  /** An error of `step` counts as a failed write-back. */
  #orFail<T>(state: InodeState, step: Promise<T>): Promise<T> {
    return step.catch((thrown: unknown) => {
      throw this.#failed(state, asFsError(thrown));
    });
  }

  /**
   * Commits `group`. Returns undefined if it has only made room in a row, needs a new guard, or
   * is in doubt.
   * Then the caller must look at the remaining slices again.
   */
  async #commit(
    state: InodeState,
    group: readonly WriteSlice[],
    rest: Pick<SliceCommit, 'guard' | 'synced' | 'copy'>,
  ): Promise<Committed | undefined> {
    try {
      return await this.#commitNow(state, group, rest);
    } catch (thrown) {
      const error = asFsError(thrown);
      if (error instanceof LockLost) return undefined;
      if (error instanceof BlocksMissing) throw error;
      if (this.#keepsRefused(state, error)) {
        this.#core.displace(state, error);
        return undefined;
      }
      // The session has ended in an outage. A hard mount settles the doubt without an error.
      const triesAgain = error.code === 'EIO' && state.doubt && this.#core.options.isHard?.();
      if (triesAgain && state.ioErrorAttempts++ === 0) return undefined;
      if (error.code !== 'E2BIG' || state.fullChunkAttempts >= VFS_FULL_CHUNK_ATTEMPTS_MAX) {
        throw this.#failed(state, error);
      }
      await this.#compactFullChunks(state, group, rest.copy);
      return undefined;
    }
  }

  /** A mount has acknowledged the data, so it goes into a conflict copy. A copy gets no copy. */
  #keepsRefused(state: InodeState, error: FsError): boolean {
    const isMount = this.#core.options.mountRights !== undefined;
    const isOriginal = !state.saved.isDisplaced && !state.isCopy && !state.unnamed;
    return error.code === 'EACCES' && !isRetryable(error) && isMount && isOriginal;
  }

  /**
   * A chunk would get too many extents. Compacts it. Later commits have fewer extents, until the
   * file has no unflushed data.
   */
  async #compactFullChunks(state: InodeState, group: readonly WriteSlice[], ino = state.ino): Promise<void> {
    state.fullChunkAttempts++;
    try {
      // Other mounts may have moved the end of the file into another chunk.
      if (group.some(({ kind }) => kind === 'append')) state.adopt(await this.#core.meta.getattr(state.ino));
      for (const index of chunksOf(state, group)) await this.#compactor.compactChunk(ino, index);
    } catch (thrown) {
      // Another mount has changed the file each time. It may have made the room itself.
      if (thrown instanceof PreconditionFailed) return;
      throw this.#failed(state, asFsError(thrown));
    }
  }

  /**
   * A hole inside an extent splits it, so its chunk may be too full for that. Compacts the chunk.
   * False: `error` has another cause, or the attempts are used up.
   */
  async #makeRoomForHole(state: InodeState, extra: readonly Op[], error: FsError): Promise<boolean> {
    const body = extra[0]?.body;
    if (error.code !== 'E2BIG' || body?.$case !== 'fallocate') return false;
    if (state.fullChunkAttempts++ >= VFS_FULL_CHUNK_ATTEMPTS_MAX) return false;
    try {
      await this.#compactor.compactChunk(state.ino, chunkOf(body.value.offset));
    } catch (thrown) {
      if (!(thrown instanceof PreconditionFailed)) throw thrown;
    }
    return true;
  }

  async #commitNow(
    state: InodeState,
    group: readonly WriteSlice[],
    rest: Omit<SliceCommit, 'group' | 'unstored'>,
  ): Promise<Committed> {
    if (state.stale) throw staleError();
    const unstored = this.#uploads.hold(state, group);
    const ok = await commitSlices(this.#core, state, { group, unstored, ...rest });
    this.counters.commits++;
    state.resetAttempts();
    state.fullChunkAttempts = state.dirty ? Math.min(state.fullChunkAttempts, 1) : 0;
    if (rest.copy === undefined) this.#compactor.wrote(state, group);
    return ok;
  }

  /**
   * The next slices to commit together. Waits until those up to `through` are stored, or may go
   * ahead. Later ones are included if they are already stored.
   */
  async #nextGroup(
    state: InodeState,
    through: number,
    truncated: ReadonlySet<WriteSlice>,
    { extra = [], ahead = false }: FlushRequest,
  ): Promise<WriteSlice[]> {
    const group: WriteSlice[] = [];
    const extentsMax = state.fullChunkAttempts > 0 ? VFS_RUNS_PER_SLICE_MAX : VFS_EXTENTS_PER_COMMIT_MAX;
    let extents = 0;
    let bytes = 0;
    let aheadBytes = 0;
    for (const slice of state.slices.slice()) {
      if (truncated.has(slice)) continue;
      if (slice.sequence > through && extra.length > 0) break;
      if (!isStored(slice)) {
        if (slice.sequence > through) break;
        // The commit frees memory, which a stream refills while its later blocks are stored.
        if (bytes - aheadBytes >= this.#core.options.commitBytesMin) break;
        const goesAhead = ahead && (await this.#uploads.mayGoAhead(state, slice, aheadBytes));
        if (goesAhead) aheadBytes += slice.bytes;
        const failure = goesAhead ? undefined : await this.#uploads.done(state, slice);
        if (failure) throw this.#failed(state, failure);
        // The slice was dropped during the wait, because the last handle of an unlinked file was
        // closed.
        if (!state.slices.includes(slice)) continue;
      }
      // A write could change the bytes by which an append in doubt is found.
      const followsAppend = slice.kind === 'write' && group.at(-1)?.kind === 'append';
      if (group.length > 0 && (followsAppend || extents + slice.buffer.runCount > extentsMax)) break;
      group.push(slice);
      extents += slice.buffer.runCount;
      bytes += slice.bytes;
      // Later slices could cut its pieces too often for one row. A compaction must fit between.
      const isSealed = this.#core.blocks.sealing !== undefined && slice.storage.state !== 'blocks';
      if (isSealed || group.length >= VFS_SLICES_PER_COMMIT_MAX) break;
    }
    return group;
  }

  #failed(state: InodeState, error: FsError): FsError {
    const { timers, options, logger } = this.#core;
    this.counters.failures++;
    state.recordError(error);
    state.failedAttempts++;
    if (!isOutage(error)) {
      if (error.code === 'EIO') state.ioErrorAttempts++;
      if (state.handles === 0) state.closedAttempts++;
    }
    const pauses = { minMs: options.retryDelayMs, maxMs: VFS_RETRY_DELAY_MS_MAX };
    state.retryAtMs = timers.nowMs() + backoffMs(pauses, state.failedAttempts - 1);
    logger.warn(
      { ino: state.ino, errno: error.code, err: error, attempt: state.failedAttempts },
      'write-back failed',
    );
    if (this.#mustGiveUp(state, error)) {
      const isGone = state.unnamed || error.code === 'ESTALE';
      this.counters.bytesLost += isGone
        ? this.#core.dropSilently(state)
        : this.#core.dropUnflushed(state, error);
    } else {
      this.#onRetry();
    }
    return error;
  }

  #mustGiveUp(state: InodeState, error: FsError): boolean {
    if (!isRetryable(error)) return true;
    if (isOutage(error)) return false;
    if (state.ioErrorAttempts >= VFS_FAILED_FLUSH_ATTEMPTS_MAX) return true;
    return state.handles === 0 && state.closedAttempts >= VFS_CLOSED_FLUSH_ATTEMPTS_MAX;
  }
}

/** The chunks to which these slices write. */
function chunksOf({ attr }: InodeState, group: readonly WriteSlice[]): ReadonlySet<number> {
  const chunks = new Set<number>();
  for (const { kind, buffer } of group) {
    if (kind === 'append') chunks.add(chunkOf(attr.size)).add(chunkOf(attr.size + buffer.end));
    else for (const run of buffer.runs()) chunks.add(chunkOf(run.offset));
  }
  return chunks;
}

function hasSlices(state: InodeState, through: number): boolean {
  return state.slices.some((slice) => slice.sequence <= through);
}

/**
 * Slices that need not be written, because `truncateTo` cuts them off. If one slice is an append,
 * its offset depends on the others. Then none may be left out, unless the file becomes empty.
 */
function truncatedSlices(
  state: InodeState,
  through: number,
  truncateTo: number | undefined,
): ReadonlySet<WriteSlice> {
  if (truncateTo === undefined) return new Set();
  const before = state.slices.filter((slice) => slice.sequence <= through);
  if (truncateTo === 0) return new Set(before);
  if (before.some((slice) => slice.kind === 'append')) return new Set();
  return new Set(before.filter((slice) => slice.buffer.start() >= truncateTo));
}
