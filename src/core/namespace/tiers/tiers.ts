import { isServerId } from '../../../base/address.ts';
import {
  type RemoveTier,
  type TickTiers,
  type Tier,
  TierMode,
  type TiersRow,
} from '../../../gen/ringfs/v1/tiers.ts';
import { CODE_DATA_MAX, CODE_PARITY_MAX, TIER_TIMES_PER_AGE, TIERS_MAX } from '../../tiers/limits.ts';
import { activeTier, isActive, NO_TIERS } from '../../tiers/tier.ts';
import { CLUSTER_KEY } from '../keys.ts';
import { LEVEL, levelOf } from '../level.ts';
import { done, refused } from '../outcome.ts';
import { CLUSTER, TIERS } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { TIERS_KEY } from './keys.ts';
import { UseSum } from './use.ts';

/** Commands on the row of the tiers. */

export const tiersIn = (rows: Rows): TiersRow => rows.read(TIERS_KEY, TIERS) ?? NO_TIERS;

/** Why `setTier` would refuse the command, for people. Undefined: it would not. */
export function tierRefusal(row: TiersRow, tier: Tier): string | undefined {
  const old = row.tiers.find(({ id }) => id === tier.id);
  const active = activeTier(row);
  if (tier.id !== 0 && old === undefined) return `there is no tier ${tier.name}`;
  if (tier.id === 0 && row.tiers.some(({ name }) => name === tier.name)) {
    return `the tier ${tier.name} exists`;
  }
  if (tier.mode < TierMode.UNSPECIFIED || tier.mode > TierMode.ABANDONED) return 'unknown mode';
  if (old?.mode === TierMode.ABANDONED && tier.mode !== old.mode) return `${old.name} was given up`;
  if (isActive(tier) && active !== undefined && active !== old) {
    return `one tier takes blocks at a time, and that is ${active.name}; drain it first`;
  }
  if ((old ?? tier).writeThrough && tier.afterSeconds > 0) {
    return 'a write-through tier takes every block at once';
  }
  if (old !== undefined) return undefined;
  return row.tiers.length < TIERS_MAX
    ? shapeRefusal(tier)
    : `there are ${TIERS_MAX} tiers; remove a drained one`;
}

function shapeRefusal({ name, bucket, code, writeThrough }: Tier): string | undefined {
  if (!isServerId(name)) return 'invalid name';
  if ((bucket === undefined) === (code === undefined)) return 'a tier has either a bucket or a code';
  if (code === undefined) return undefined;
  if (writeThrough) return 'only a bucket can be written through';
  const fits =
    code.data >= 2 && code.data <= CODE_DATA_MAX && code.parity >= 1 && code.parity <= CODE_PARITY_MAX;
  return fits
    ? undefined
    : `a code has 2 to ${CODE_DATA_MAX} fragments of data, and 1 to ${CODE_PARITY_MAX} of parity`;
}

/** Adds a tier, or sets its mode, its age and the way to its bucket. */
export function setTier(rows: Rows, index: number, tier: Tier): ApplyOutcome {
  const row = tiersIn(rows);
  const refusal = tierRefusal(row, tier);
  if (refusal !== undefined) return refused(index, 'EINVAL', refusal);
  const { mode, afterSeconds } = tier;
  const old = row.tiers.find(({ id }) => id === tier.id);
  const hasSafetyNets = levelOf(rows.read(CLUSTER_KEY, CLUSTER)) >= LEVEL.safetyNets;
  if (old === undefined) {
    const added = { ...tier, id: row.lastId + 1, modeSince: index, use: new UseSum(undefined).use };
    rows.write(TIERS_KEY, TIERS, { ...row, tiers: [...row.tiers, added], lastId: added.id });
    return done(index);
  }
  const moved = old.bucket &&
    tier.bucket && { ...tier.bucket, name: old.bucket.name, prefix: old.bucket.prefix };
  const bucket = (hasSafetyNets && moved) || old.bucket;
  const next = { ...old, bucket, mode, afterSeconds, modeSince: mode === old.mode ? old.modeSince : index };
  // No form that is under way will get a row, so a sweep may delete all that has none.
  const floor = isActive(old) && !isActive(next) ? index : row.floor;
  rows.write(TIERS_KEY, TIERS, {
    ...row,
    floor,
    tiers: row.tiers.map((each) => (each === old ? next : each)),
  });
  return done(index);
}

/** Removing a tier again changes nothing. */
export function removeTier(rows: Rows, index: number, { id }: RemoveTier): ApplyOutcome {
  const row = tiersIn(rows);
  const tier = row.tiers.find((each) => each.id === id);
  if (tier === undefined) return done(index, 0, true);
  if (isActive(tier) || (tier.use?.forms ?? 0) + (tier.use?.deadForms ?? 0) > 0) {
    return refused(index, 'EBUSY', `${tier.name} is not drained`);
  }
  const tiers = row.tiers.filter((each) => each !== tier);
  // Without a tier no tick raises the floor, and a sweep would keep what a late rebuild has left.
  rows.write(TIERS_KEY, TIERS, { ...row, tiers, floor: tiers.length === 0 ? index : row.floor });
  return done(index);
}

/** Whether a tick at this time would note it. */
export function needsTime(row: TiersRow, sec: number): boolean {
  const age = activeTier(row)?.afterSeconds ?? 0;
  const last = row.times.at(-1);
  return age > 0 && (last === undefined || sec - last.sec >= Math.max(1, age / TIER_TIMES_PER_AGE));
}

/** Raises the floor, and notes the time of this index. */
export function tickTiers(rows: Rows, index: number, { sec, floor }: TickTiers): ApplyOutcome {
  const row = tiersIn(rows);
  const age = activeTier(row)?.afterSeconds ?? 0;
  const firstNeeded = row.times.findLastIndex((time) => time.sec + age <= sec);
  const times = row.times.slice(Math.max(0, firstNeeded));
  if (needsTime(row, sec)) times.push({ index, sec });
  rows.write(TIERS_KEY, TIERS, { ...row, times, floor: Math.max(row.floor, Math.min(floor, index)) });
  return done(index);
}
