import { toHex } from '../../base/bytes.ts';
import { type Instant, msOfInstant } from '../../base/instant.ts';
import type { Random } from '../../base/random.ts';
import type { BeginEpoch, ClusterStamp, KnownCluster } from '../../gen/ringfs/v1/namespace.ts';
import type { ClusterRow } from '../../gen/ringfs/v1/rows.ts';
import { levelOf } from './level.ts';

/**
 * Two clusters can have one name, and one cluster can have two histories. The identity tells
 * clusters apart, and the epoch tells histories apart. docs/internals/identity.md has the rules.
 */

/** A client or a block node remembers this many former epochs. */
export const FORMER_EPOCHS_MAX = 64;
const ID_BYTES = 16;
const MADE_PREFIX = 'made-';
/** An epoch's first inode number grows by this much in each millisecond: a million in a second. */
const INOS_PER_MS = 2 ** 10;
/** Half of all inode numbers. A clock that gives more is a century ahead, and is ignored. */
const FIRST_INO_MAX = 2 ** 52;

/** A new identity, or the id of a new epoch. */
export const drawId = (random: Random): string => toHex(random.bytes(ID_BYTES));

/**
 * The command that begins an epoch. Its inode numbers follow the clock. So two restores of one dump
 * get different numbers, although neither knows of the other.
 */
export function newEpoch(random: Random, now: Instant): BeginEpoch {
  return { id: drawId(random), nextIno: firstInoAt(now) };
}

/** The inode number that follows the clock. 0 if the clock is far off. */
export function firstInoAt(now: Instant): number {
  const first = msOfInstant(now) * INOS_PER_MS;
  return first > 0 && first < FIRST_INO_MAX ? first : 0;
}

/** A cluster that was made at level 1 has no random identity. The time of its making stands in. */
export const identityOf = ({ identity, time }: ClusterRow): string =>
  identity ?? `${MADE_PREFIX}${time?.sec ?? 0}.${time?.nsec ?? 0}`;

export const isMadeAtBase = ({ identity }: ClusterStamp): boolean => identity.startsWith(MADE_PREFIX);

/** The rows were loaded from a dump, and the first leader has not begun the new epoch yet. */
export const awaitsEpoch = (cluster: ClusterRow): boolean => cluster.epoch?.id === '';

const guardOf = ({ firstGuardedIno }: ClusterRow | ClusterStamp): Pick<ClusterStamp, 'firstGuardedIno'> =>
  firstGuardedIno === undefined ? {} : { firstGuardedIno };

/** `index` must be committed. */
export function stampOf(cluster: ClusterRow, index: number): ClusterStamp {
  const stamp = {
    identity: identityOf(cluster),
    epoch: cluster.epoch?.id ?? '',
    level: levelOf(cluster),
    index,
  };
  return { ...stamp, ...guardOf(cluster) };
}

/**
 * How the cluster that answers relates to the one that is known.
 *
 * - `same`: the same history, not earlier than it was.
 * - `recovered`: a history that a recovery has begun since.
 * - `superseded`: a history that a recovery has ended. Its servers were started again.
 * - `setBack`: the same epoch, but without entries that were committed. A disk was set back.
 * - `foreign`: another cluster of the same name.
 */
export type Relation = 'same' | 'recovered' | Mismatch;
export type Mismatch = 'superseded' | 'setBack' | 'foreign';

/** `seen` must come from a leader, and have an index that was read after `known` was. */
export function relationOf(known: KnownCluster, seen: ClusterStamp | undefined): Relation {
  if (seen?.identity !== known.identity) return 'foreign';
  if (seen.epoch === known.epoch) return seen.index < known.index ? 'setBack' : 'same';
  return seen.epoch === '' || known.formerEpochs.includes(seen.epoch) ? 'superseded' : 'recovered';
}

/** What is known after `seen` was accepted. */
export function followed(known: KnownCluster | undefined, seen: ClusterStamp): KnownCluster {
  const { identity, epoch, level, index, logSum } = seen;
  const former = known?.identity === identity ? [...known.formerEpochs, known.epoch] : [];
  const formerEpochs = former.filter((id) => id !== epoch && id !== '').slice(-FORMER_EPOCHS_MAX);
  return {
    identity,
    epoch,
    level,
    index,
    formerEpochs,
    ...(logSum !== undefined && { logSum }),
    ...guardOf(seen),
  };
}
