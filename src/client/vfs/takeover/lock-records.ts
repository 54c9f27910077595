import type { Ino } from '../../../base/ids.ts';
import { F_UNLCK } from '../../../base/posix.ts';
import type { Lock } from '../../../core/namespace/locks/ranges.ts';
import { LOCK_END_MAX, withoutRange } from '../../../core/namespace/locks/ranges.ts';
import { lockRequestOf } from '../../../core/namespace/ops/lock.ts';
import type { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { DisplacedLocks } from '../../../ports/meta-service.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { LockOwnerIntent } from '../../state/kinds.ts';
import type { Inherited, IntentTable } from '../../state/table.ts';
import type { LockOwner } from '../locks/lock-owner.ts';
import { cancelLock, setLock } from '../op.ts';

/** The lock owners in the intent log. Each has its record before its first request is sent. */
export class LockRecords {
  readonly #table: IntentTable<LockOwnerIntent>;

  constructor(log: IntentLog) {
    this.#table = log.table('LOCK_OWNER');
  }

  inherited(): Inherited<LockOwnerIntent>[] {
    return this.#table.inherited();
  }

  save(owner: LockOwner): void {
    const { ino, id, flock, key, state, handles, held, tickets } = owner;
    owner.record = this.#table.replace(owner.record, {
      ino,
      owner: id,
      flock,
      key,
      directory: state.directory,
      handles: [...handles],
      held: held.map((lock) => lockRequestOf(ino, lock)),
      tickets: [...tickets],
    });
  }

  forget(owner: LockOwner): void {
    this.#table.free(owner.record);
    owner.record = undefined;
  }

  /** Until the result is called, a successor releases all that these owners have in the inode. */
  releasing(ino: Ino, owners: DisplacedLocks['owners'], tickets: number[]): () => void {
    const records = owners.map(({ owner, flock }) =>
      this.#table.add({ ino, owner, flock, key: '', directory: 0, handles: [], held: [], tickets }),
    );
    return () => {
      for (const record of records) this.#table.free(record);
    };
  }
}

/**
 * The requests after which the cluster has no more than the locks that the owner has recorded. A
 * request without a reply may have been queued or granted. It runs again afterwards.
 */
export function surplusOf({ ino, id, flock, held, tickets }: LockOwner): Op[] {
  const all: Lock = {
    session: 0,
    owner: id,
    flock,
    exclusive: false,
    first: 0n,
    last: LOCK_END_MAX,
    pid: 0,
    ticket: 0,
  };
  return [
    ...[...tickets].map((ticket) => cancelLock({ ino, ticket })),
    ...held
      .reduce(withoutRange, [all])
      .map((range) => setLock({ ...lockRequestOf(ino, range), type: F_UNLCK })),
  ];
}
