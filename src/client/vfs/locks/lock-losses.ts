import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { releasesOf } from '../../../core/namespace/locks/releases.ts';
import type { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { DisplacedLocks } from '../../../ports/meta-service.ts';
import { durable } from '../../state/durable.ts';
import type { VfsCore } from '../core.ts';
import type { InodeState } from '../inode-state.ts';
import * as op from '../op.ts';
import type { WriteBack } from '../write-back.ts';
import type { LockOwner } from './lock-owner.ts';
import type { LockOwners } from './lock-owners.ts';
import type { LockWaiters } from './lock-waiters.ts';
import { isLost } from './tenure.ts';

interface Components {
  readonly core: VfsCore;
  readonly writeBack: WriteBack;
  readonly owners: LockOwners;
  readonly waiters: LockWaiters;
  /** Never rejects. */
  sendUntilAnswered(request: Op): Promise<unknown>;
}

/** Stops the programs whose locks have ended without a release. */
export class LockLosses {
  readonly #c: Components;
  readonly #freeing = new Map<Ino, Promise<void>>();
  #flushing: Promise<unknown> | undefined;

  constructor(components: Components) {
    this.#c = components;
  }

  /**
   * The work that must end before a new lock: releases in the original of a conflict copy, and
   * flushes under lost locks. Those would take the new holder's data into their conflict copies.
   */
  pending(ino: Ino): Promise<unknown>[] {
    return [this.#freeing.get(ino), this.#flushing].filter((work) => work !== undefined);
  }

  /**
   * The descriptors of the file now lead to its conflict copy. A lock there would exclude no other
   * mount, and a release would leave the original locked.
   */
  displaced(event: DisplacedLocks, wasLocked: boolean): void {
    const ino = event.ino as Ino;
    const owners = this.#c.owners.ofInode(ino);
    if (owners.length > 0 || wasLocked) this.#leaveOriginal(event, owners);
    const state = this.#c.core.inodes.get(ino);
    if (state !== undefined) state.isCopy = true;
  }

  #leaveOriginal(event: DisplacedLocks, owners: readonly LockOwner[]): void {
    const [ino, original] = [event.ino as Ino, event.original as Ino];
    const tickets = [
      ...new Set([...this.#c.waiters.endIn(ino), ...owners.flatMap(({ saved }) => saved.tickets)]),
    ];
    const cancels = tickets.map((ticket) => op.cancelLock({ ino: original, ticket }));
    const holders = [...event.owners, ...owners.map(({ id, flock }) => ({ owner: id, flock }))];
    const releases = releasesOf(original, holders);
    // A successor releases all that an owner without a key has.
    const records = holders.map(({ owner, flock }) =>
      durable(this.#c.core.intents, 'LOCK_OWNER').update({ ino: original, owner, flock, tickets }),
    );
    for (const file of this.#c.core.inodes.get(ino)?.files ?? []) file.saved.locksLost = true;
    this.lose(ino);
    const free = async (): Promise<void> => {
      for (const request of [...cancels, ...releases]) await this.#c.sendUntilAnswered(request);
      for (const record of records) record.free();
    };
    this.#freeing.set(
      original,
      free().finally(() => this.#freeing.delete(original)),
    );
  }

  /**
   * Other clients may have had the locks in the meantime. So data written under them belongs
   * into a conflict copy, and the programs must get an error. Without `ino`, all locks are lost.
   */
  lose(ino?: Ino): void {
    const owners = ino === undefined ? this.#c.owners.all() : this.#c.owners.ofInode(ino);
    this.#c.core.tenures.lose(ino);
    this.#c.owners.numbers.retire();
    const inos = new Set<Ino>();
    for (const owner of owners) {
      if (owner.idle) continue;
      inos.add(owner.ino);
      this.failHandles(owner);
      if (owner.exclusive) this.#displace(owner.state);
      owner.loseLocks();
      this.#c.owners.collect(owner);
    }
    if (inos.size > 0) {
      this.#c.core.logger.error({ inos: [...inos] }, 'locks were lost, because this mount was cut off');
    }
    this.#flushUnderLostLocks();
  }

  /** The handles through which the owner has locked refuse reads, writes and locks from now on. */
  failHandles({ saved }: LockOwner): void {
    for (const handle of saved.handles) {
      const file = this.#c.core.handles.openFile(handle);
      if (file !== undefined) file.saved.locksLost = true;
    }
  }

  /** Stores the data of the files of lost locks, and what was written beside them. */
  #flushUnderLostLocks(): void {
    const { core, writeBack } = this.#c;
    const displaced = core.inodes.dirty().filter(({ saved }) => saved.isDisplaced);
    const files = new Set([...displaced, ...core.tenures.writtenUnder(isLost)]);
    const flushes = Array.from(files, (state) => writeBack.tryFlush(state));
    if (flushes.length === 0) return;
    const flushing = Promise.allSettled(flushes).then(() => {
      if (this.#flushing === flushing) this.#flushing = undefined;
    });
    this.#flushing = flushing;
  }

  #displace(state: InodeState): void {
    state.isCopy = false;
    this.#c.core.displace(state, new FsError('EIO', 'the lock that protected the data was lost'));
  }
}
