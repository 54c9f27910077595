import { F_UNLCK, F_WRLCK } from '../../../base/posix.ts';
import type { Op, SetLock } from '../../../gen/ringfs/v1/namespace.ts';
import { LOCK_END_MAX, rangeMessage } from './ranges.ts';

/** Each lock in the inode conflicts with one of these requests. */
export function wholeFileRequests(ino: number): SetLock[] {
  const range = rangeMessage(0n, LOCK_END_MAX);
  return [false, true].map((flock) => ({ ino, flock, owner: 0, range, type: F_WRLCK, pid: 0, ticket: 0 }));
}

/** The operations that release everything that the owners of `locks` have in the inode. */
export function releasesOf(ino: number, locks: readonly Pick<SetLock, 'owner' | 'flock'>[]): Op[] {
  const owners = new Map(locks.map((lock) => [`${lock.flock}/${lock.owner}`, lock]));
  const range = rangeMessage(0n, LOCK_END_MAX);
  return [...owners.values()].map(({ owner, flock }) => ({
    body: { $case: 'setLock', value: { ino, owner, flock, range, type: F_UNLCK, pid: 0, ticket: 0 } },
  }));
}
