import { asFsError } from '../../../base/errno.ts';
import type { VfsCore } from '../core.ts';
import { isRetryable } from '../flusher.ts';
import type { InodeState } from '../inode-state.ts';
import { LOCK_RELEASE_RETRY_MS } from '../limits.ts';
import { mayHideStores } from '../mapped-files.ts';
import { interruptible } from '../wait.ts';
import type { WriteBack } from '../write-back.ts';
import type { LockOwner } from './lock-owner.ts';

/** SQLite locks these bytes of its `-shm` file. Each connection shares the last one. */
const WAL_INDEX_LOCKS = { first: 120n, last: 128n };

/**
 * Whether the locks are those of SQLite's index of a write-ahead log. That map serves one machine,
 * and SQLite builds it again after a crash. To store it would cost a commit for each transaction.
 */
function locksWalIndex({ held }: LockOwner): boolean {
  const { first, last } = WAL_INDEX_LOCKS;
  return (
    held.every((lock) => lock.first >= first && lock.last <= last) &&
    held.some((lock) => lock.last === last && !lock.exclusive)
  );
}

/** Stores the data that was written under a lock, so that it cannot overwrite the next holder's. */
export class LockedData {
  readonly #core: VfsCore;
  readonly #writeBack: WriteBack;
  readonly #isClosed: () => boolean;

  constructor(core: VfsCore, writeBack: WriteBack, isClosed: () => boolean) {
    this.#core = core;
    this.#writeBack = writeBack;
    this.#isClosed = isClosed;
  }

  /** The locked file and those that its holder has written beside it, if they are dirty. */
  filesOf({ state, tenure }: LockOwner): InodeState[] {
    const beside = this.#core.tenures.writtenUnder((each) => each === tenure);
    return state.dirty && !beside.includes(state) ? [...beside, state] : beside;
  }

  /**
   * Before an unlock. It waits for another file only if the flush of that has begun. Otherwise a
   * database that does not sync its log would pay one commit for each transaction.
   */
  async flush(owner: LockOwner, signal: AbortSignal | undefined): Promise<void> {
    if (owner.exclusive && mayHideStores(owner.state) && !locksWalIndex(owner)) {
      await interruptible(this.#writeBack.mapped.fetchStoresOf(owner.held[0]!.pid, owner.state), signal);
    }
    const barrier = this.#barrier(owner);
    if (barrier !== undefined) await interruptible(barrier, signal);
    for (const state of this.filesOf(owner)) {
      if (state === owner.state || state.slices.length > 0) await this.#flushFile(owner, state, signal);
    }
  }

  /** Commits the pages of maps, before a release for which no program waits. Never rejects. */
  flushMapped(owner: LockOwner): Promise<unknown> | undefined {
    return this.#barrier(owner)?.catch(async () => {
      await this.#core.timers.sleep(LOCK_RELEASE_RETRY_MS);
      if (!this.#isClosed()) await this.flushMapped(owner);
    });
  }

  #barrier({ held }: LockOwner): Promise<unknown> | undefined {
    return this.#writeBack.mapped.barrier(held[0]?.pid);
  }

  /**
   * Flushes as far as possible. The next write, fsync or close reports an error. A deleted file is
   * flushed too, because another mount may have it open.
   *
   * Throws the error if the owner has an exclusive lock and the data is kept. The data is stored
   * later, so the lock must stay.
   */
  async #flushFile(owner: LockOwner, state: InodeState, signal?: AbortSignal): Promise<void> {
    if (!state.dirty) return;
    try {
      await interruptible(this.#writeBack.flush(state), signal);
    } catch (error) {
      const isKept = state.dirty && isRetryable(asFsError(error));
      if (signal?.aborted === true || (owner.exclusive && isKept)) throw error;
    }
  }

  /**
   * Before a release for which no program waits, as after close(2). Tries until the data is stored
   * or dropped. Data that does not fit is dropped at once. A full cluster may stay full, and no
   * program is left that could release the lock.
   */
  async flushOrDrop(owner: LockOwner, state: InodeState): Promise<void> {
    do {
      try {
        return await this.#flushFile(owner, state);
      } catch (thrown) {
        const error = asFsError(thrown);
        if (error.code === 'ENOSPC' || error.code === 'EDQUOT') {
          return void this.#core.dropUnflushed(state, error);
        }
        await this.#core.timers.sleep(LOCK_RELEASE_RETRY_MS);
      }
    } while (!this.#isClosed());
  }
}
