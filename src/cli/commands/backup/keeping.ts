import type { Keeping } from '../../../backup/retention.ts';
import { localZone } from '../../../text/time-of-day.ts';
import type { PruneFlags } from '../../definitions/backup.ts';

export type KeepFlags = Pick<
  PruneFlags,
  'keep' | 'keepWithin' | 'keepDaily' | 'keepWeekly' | 'keepMonthly' | 'zone' | 'force'
>;

/** A backup stays if one of the options keeps it. Undefined if none is given. */
export function keepingOf(flags: KeepFlags): Keeping | undefined {
  const {
    keep,
    keepWithin,
    keepDaily: days = 0,
    keepWeekly: weeks = 0,
    keepMonthly: months = 0,
    force,
  } = flags;
  const rotation =
    days + weeks + months > 0 ? { days, weeks, months, zone: flags.zone ?? localZone() } : undefined;
  if ((keep ?? keepWithin ?? rotation) === undefined) return undefined;
  return { newest: keep ?? 1, withinMs: keepWithin && keepWithin * 1000, rotation, force };
}
