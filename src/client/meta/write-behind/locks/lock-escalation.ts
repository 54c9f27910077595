import {
  conflicts,
  LOCK_END_MAX,
  type Lock,
  sameOwner,
  withoutRange,
} from '../../../../core/namespace/locks/ranges.ts';

/**
 * An escalation is a lock in the cluster that includes the locks which a client grants locally to
 * the same owner. It keeps other clients out, even if the delegation is revoked.
 */

/** The conversion of a flock(2) lock releases it first. So only the same type includes it. */
const isAsStrong = (escalation: Lock, lock: Lock): boolean =>
  escalation.exclusive === lock.exclusive || (escalation.exclusive && !escalation.flock);

export function isWithin(escalations: readonly Lock[], lock: Lock): boolean {
  let rest = [lock];
  for (const each of escalations) if (isAsStrong(each, lock)) rest = withoutRange(rest, each);
  return rest.length === 0;
}

/**
 * The largest escalation for `wanted` that the locks in `held` allow. Undefined if there is none,
 * or if it would weaken a held lock.
 */
export function escalationFor(held: readonly Lock[], wanted: Lock): Lock | undefined {
  const own = held.filter((lock) => sameOwner(lock, wanted));
  const exclusive = wanted.exclusive || own.some((lock) => lock.exclusive);
  const whole = { ...wanted, exclusive, first: 0n, last: LOCK_END_MAX };
  return [whole, wanted].find(
    (escalation) =>
      isAsStrong(escalation, wanted) &&
      own.every((lock) => isAsStrong(escalation, lock)) &&
      !held.some((lock) => conflicts(lock, escalation)),
  );
}
