import { F_RDLCK, F_UNLCK, F_WRLCK } from '../../../base/posix.ts';
import {
  type CancelLock,
  LockOutcome,
  type OpResult,
  type SetLock,
} from '../../../gen/ringfs/v1/namespace.ts';
import type { LockEntry } from '../../../gen/ringfs/v1/rows.ts';
import { type CommitContext, fail } from '../context.ts';
import { inodeKey, lockedInodesKey, lockKey, lockWaiterKey } from '../keys.ts';
import { LOCK_LINES_PER_OWNER_MAX, LOCK_WAITERS_PER_INODE_MAX, LOCKS_PER_INODE_MAX } from '../limits.ts';
import { wouldDeadlock } from '../locks/deadlock.ts';
import { InodeLocks, lockOf } from '../locks/inode-locks.ts';
import { conflicts, type Lock, rangeMessage, rangeOf, sameOwner } from '../locks/ranges.ts';
import { addLockedInode, lockBucket, removeLockedInode } from '../locks/session-locks.ts';
import type { LockOperation } from '../operation.ts';
import { LOCK_WAITER } from '../rows.ts';

/**
 * fcntl(2) F_SETLK and F_SETLKW, and flock(2). A lock that is not granted is a result of the
 * operation, not a refusal of the commit. The reason is the conversion by flock(2): it releases the
 * old lock even if it does not get the new one.
 */
function set(ctx: CommitContext, op: SetLock): OpResult {
  const wanted = lockWanted(op, ctx.session);
  const { ino } = op;
  if (op.type === F_UNLCK) {
    return change(ctx, ino, (locks) => {
      locks.release(wanted);
      locks.grant(ctx.grants);
      return LockOutcome.GRANTED;
    });
  }
  ctx.inode(ino); // throws ESTALE if there is no such inode
  return change(ctx, ino, (locks) =>
    wanted.flock ? flock(ctx, locks, wanted) : acquire(ctx, locks, wanted),
  );
}

function cancel(ctx: CommitContext, op: CancelLock): OpResult {
  return change(ctx, op.ino, (locks) => {
    const own = locks.waiting.filter((lock) => lock.session === ctx.session && lock.ticket === op.ticket);
    locks.dequeue(new Set(own));
    return own.length > 0 ? LockOutcome.CANCELLED : LockOutcome.GRANTED;
  });
}

/** Converts a request to a lock. Throws EINVAL. */
export function lockWanted(op: SetLock, session: number): Lock {
  const range = rangeOf(op.range) ?? fail('EINVAL', 'invalid range of a lock');
  if (op.type > F_UNLCK) fail('EINVAL', 'invalid type of a lock');
  const { owner, flock: isFlock, pid, ticket } = op;
  return { session, owner, flock: isFlock, exclusive: op.type === F_WRLCK, ...range, pid, ticket };
}

/**
 * The lock of `held` that prevents the session from getting `wanted` (F_GETLK). If there are
 * several, the one with the lowest first byte. Throws EINVAL.
 */
export function conflictingLock(
  held: readonly LockEntry[],
  session: number,
  wanted: SetLock,
): LockEntry | undefined {
  const lock = lockWanted(wanted, session);
  let first: LockEntry | undefined;
  for (const entry of held) {
    const other = lockOf(entry);
    if (!conflicts(other, lock)) continue;
    if (first === undefined || other.first < lockOf(first).first) first = entry;
  }
  return first;
}

/** The request that a held lock came from. */
export function requestOf(ino: number, { flock, owner, range, exclusive, pid }: LockEntry): SetLock {
  return { ino, flock, owner, range, type: exclusive ? F_WRLCK : F_RDLCK, pid, ticket: 0 };
}

/** The inverse of `lockWanted`. */
export function lockRequestOf(ino: number, { flock, owner, first, last, exclusive, pid }: Lock): SetLock {
  return {
    ino,
    flock,
    owner,
    range: rangeMessage(first, last),
    type: exclusive ? F_WRLCK : F_RDLCK,
    pid,
    ticket: 0,
  };
}

/** Loads, changes and stores the locks of one inode. Throws ENOLCK. */
function change(ctx: CommitContext, ino: number, work: (locks: InodeLocks) => LockOutcome): OpResult {
  const { rows, session } = ctx;
  const locks = new InodeLocks(rows, ino);
  const { held, waiting } = locks;
  const concerned = locks.concerns(session);
  const lock = work(locks);
  if (locks.held !== held || locks.waiting !== waiting) {
    if (locks.held.length > Math.max(held.length, LOCKS_PER_INODE_MAX)) {
      fail('ENOLCK', 'too many locks on the inode');
    }
    const concerns = locks.concerns(session);
    if (concerns && !concerned && !addLockedInode(rows, session, ino)) {
      fail('ENOLCK', 'too many locked inodes');
    }
    if (concerned && !concerns) removeLockedInode(rows, session, ino);
    locks.store(ctx.index);
  }
  return { ino, offset: 0, lock };
}

/** flock(2). A conversion first releases the old lock, which another owner may then get. */
function flock(ctx: CommitContext, locks: InodeLocks, wanted: Lock): LockOutcome {
  const own = locks.held.find((lock) => sameOwner(lock, wanted));
  if (own?.exclusive === wanted.exclusive) return LockOutcome.GRANTED;
  if (own !== undefined) {
    locks.release(own);
    locks.grant(ctx.grants);
  }
  return acquire(ctx, locks, wanted);
}

function acquire(ctx: CommitContext, locks: InodeLocks, wanted: Lock): LockOutcome {
  const blockers = locks.blockers(wanted);
  if (blockers.length === 0) {
    locks.hold(wanted);
    // Converting an exclusive lock to a shared one may allow waiting requests.
    if (!wanted.exclusive) locks.grant(ctx.grants);
    return LockOutcome.GRANTED;
  }
  if (wanted.ticket === 0) return LockOutcome.REFUSED;
  if (!wanted.flock && wouldDeadlock(ctx.rows, wanted, blockers)) return LockOutcome.DEADLOCK;
  if (locks.waiting.length >= LOCK_WAITERS_PER_INODE_MAX) {
    fail('ENOLCK', 'too many lock requests wait for the inode');
  }
  if (waitedInodeCount(ctx, wanted) >= LOCK_LINES_PER_OWNER_MAX) {
    fail('ENOLCK', 'too many threads of one owner wait for locks');
  }
  locks.enqueue(wanted);
  return LockOutcome.WAITING;
}

function waitedInodeCount(ctx: CommitContext, { session, owner }: Lock): number {
  return ctx.rows.read(lockWaiterKey(session, owner), LOCK_WAITER)?.inos.length ?? 0;
}

const lockRows = (ino: number, session: number): Uint8Array[] => [
  lockKey(ino),
  lockedInodesKey(session, lockBucket(ino)),
];

export const setLock: LockOperation<SetLock> = {
  subject: 'locks',
  apply: set,
  rows: ({ ino }, session) => [inodeKey(ino), ...lockRows(ino, session)],
  request: (op) => op,
};

export const cancelLock: LockOperation<CancelLock> = {
  subject: 'locks',
  apply: cancel,
  rows: ({ ino }, session) => lockRows(ino, session),
  request: () => undefined,
};
