import type { LockRange } from '../../../gen/ringfs/v1/namespace.ts';

/**
 * The largest off_t, which is the last byte that a lock can cover. A lock "to the end of the file"
 * ends here.
 */
export const LOCK_END_MAX = 2n ** 63n - 1n;

/** A locked range and its owner. `first` and `last` are inclusive. */
export interface Lock {
  readonly session: number;
  readonly owner: number;
  /** True for flock(2), false for fcntl(2). */
  readonly flock: boolean;
  readonly exclusive: boolean;
  readonly first: bigint;
  readonly last: bigint;
  readonly pid: number;
  /** Names a waiting request. 0 once the lock is held. */
  readonly ticket: number;
}

export type LockHolder = Pick<Lock, 'session' | 'owner' | 'flock'>;

export function sameOwner(a: LockHolder, b: LockHolder): boolean {
  return a.session === b.session && a.owner === b.owner && a.flock === b.flock;
}

/** Whether `a` and `b` cannot both be held. */
export function conflicts(a: Lock, b: Lock): boolean {
  return (
    (a.exclusive || b.exclusive) &&
    a.flock === b.flock &&
    a.first <= b.last &&
    b.first <= a.last &&
    !sameOwner(a, b)
  );
}

/**
 * Removes `range` from the locks of its owner. Locks that reach beyond it are cut or split. Locks
 * of other owners stay.
 */
export function withoutRange(
  held: readonly Lock[],
  range: LockHolder & Pick<Lock, 'first' | 'last'>,
): Lock[] {
  const rest: Lock[] = [];
  for (const lock of held) {
    if (!sameOwner(lock, range) || lock.last < range.first || range.last < lock.first) rest.push(lock);
    else {
      if (lock.first < range.first) rest.push({ ...lock, last: range.first - 1n });
      if (range.last < lock.last) rest.push({ ...lock, first: range.last + 1n });
    }
  }
  return rest;
}

/**
 * Adds `lock` to `held`. It replaces the owner's locks in its range, and is merged with adjacent
 * locks of the same owner and type (fcntl(2)). It must not conflict with any held lock.
 */
export function withLock(held: readonly Lock[], lock: Lock): Lock[] {
  const merged = { ...lock, ticket: 0 };
  const others = withoutRange(held, lock).filter((other) => {
    if (!sameOwner(other, lock) || other.exclusive !== lock.exclusive) return true;
    if (other.last + 1n === lock.first) merged.first = other.first;
    else if (lock.last + 1n === other.first) merged.last = other.last;
    else return true;
    return false;
  });
  return [...others, merged];
}

const U32 = 2n ** 32n;

export function rangeMessage(first: bigint, last: bigint): LockRange {
  return {
    firstHigh: Number(first / U32),
    firstLow: Number(first % U32),
    lastHigh: Number(last / U32),
    lastLow: Number(last % U32),
  };
}

/** Undefined if the range is invalid. */
export function rangeOf(message: LockRange | undefined): { first: bigint; last: bigint } | undefined {
  if (message === undefined) return undefined;
  const first = BigInt(message.firstHigh) * U32 + BigInt(message.firstLow);
  const last = BigInt(message.lastHigh) * U32 + BigInt(message.lastLow);
  return first <= last && last <= LOCK_END_MAX ? { first, last } : undefined;
}
