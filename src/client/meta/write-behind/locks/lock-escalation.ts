import {
  conflicts,
  LOCK_END_MAX,
  type Lock,
  sameOwner,
  withoutRange,
} from '../../../../core/namespace/locks/ranges.ts';

/**
 * Lock escalation takes a cover: a lock in the cluster that includes the locks which a client gives
 * to the same owner by itself. It keeps other clients out, even if the delegation is revoked.
 */

/** The conversion of a flock(2) lock releases it first. So only the same type covers it. */
const isAsStrong = (cover: Lock, lock: Lock): boolean =>
  cover.exclusive === lock.exclusive || (cover.exclusive && !cover.flock);

export function isCovered(covers: readonly Lock[], lock: Lock): boolean {
  let rest = [lock];
  for (const cover of covers) if (isAsStrong(cover, lock)) rest = withoutRange(rest, cover);
  return rest.length === 0;
}

/**
 * The largest cover for `wanted` that the locks in `held` allow. Undefined if there is none, or if
 * it would weaken a held lock.
 */
export function coverFor(held: readonly Lock[], wanted: Lock): Lock | undefined {
  const own = held.filter((lock) => sameOwner(lock, wanted));
  const exclusive = wanted.exclusive || own.some((lock) => lock.exclusive);
  const whole = { ...wanted, exclusive, first: 0n, last: LOCK_END_MAX };
  return [whole, wanted].find(
    (cover) =>
      isAsStrong(cover, wanted) &&
      own.every((lock) => isAsStrong(cover, lock)) &&
      !held.some((lock) => conflicts(lock, cover)),
  );
}
