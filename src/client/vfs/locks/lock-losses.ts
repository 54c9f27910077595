import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { releasesOf } from '../../../core/namespace/locks/releases.ts';
import type { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { DisplacedLocks } from '../../../ports/meta-service.ts';
import type { VfsCore } from '../core.ts';
import type { InodeState } from '../inode-state.ts';
import * as op from '../op.ts';
import type { LockOwner, LockOwners } from './lock-owners.ts';
import type { LockWaiters } from './lock-waiters.ts';

interface Components {
  readonly core: VfsCore;
  readonly owners: LockOwners;
  readonly waiters: LockWaiters;
  /** Never rejects. */
  sendUntilAnswered(request: Op): Promise<unknown>;
}

/** Stops the programs whose locks have ended without a release. */
export class LockLosses {
  readonly #c: Components;
  readonly #freeing = new Map<Ino, Promise<void>>();

  constructor(components: Components) {
    this.#c = components;
  }

  /** The releases under way in the original of a conflict copy. */
  freeing(ino: Ino): Promise<void> | undefined {
    return this.#freeing.get(ino);
  }

  /**
   * The descriptors of the file now lead to its conflict copy. A lock there would exclude no other
   * mount, and a release would leave the original locked.
   */
  displaced(event: DisplacedLocks, wasLocked: boolean): void {
    const [ino, original] = [event.ino as Ino, event.original as Ino];
    const owners = this.#c.owners.ofInode(ino);
    if (owners.length === 0 && !wasLocked) return;
    const cancels = this.#c.waiters.endIn(ino).map((ticket) => op.cancelLock({ ino: original, ticket }));
    const releases = releasesOf(original, [
      ...event.owners,
      ...owners.map(({ id, flock }) => ({ owner: id, flock })),
    ]);
    for (const file of this.#c.core.handles.filesOf(ino)) file.locksLost = true;
    this.lose(owners);
    const free = async (): Promise<void> => {
      for (const request of [...cancels, ...releases]) await this.#c.sendUntilAnswered(request);
    };
    this.#freeing.set(
      original,
      free().finally(() => this.#freeing.delete(original)),
    );
  }

  /**
   * Other clients may have had the locks in the meantime. So data written under them must not be
   * stored, and the programs must get an error.
   */
  lose(owners: readonly LockOwner[]): void {
    this.#c.owners.numbers.retire();
    const inos = new Set<Ino>();
    for (const owner of owners) {
      if (owner.idle) continue;
      inos.add(owner.ino);
      for (const handle of owner.handles) {
        const file = this.#c.core.handles.openFile(handle);
        if (file !== undefined) file.locksLost = true;
      }
      if (owner.exclusive) this.#dropUnflushed(owner.state);
      owner.loseLocks();
      this.#c.owners.collect(owner);
    }
    if (inos.size > 0) {
      this.#c.core.logger.error({ inos: [...inos] }, 'locks were lost, because this mount was cut off');
    }
  }

  #dropUnflushed(state: InodeState): void {
    if (!state.dirty) return;
    const error = new FsError('EIO', 'the lock that protected the data was lost');
    state.recordError(error);
    this.#c.core.dropUnflushed(state, error);
  }
}
