/** The rates of the long jobs of a block node. They follow from the time that a job may take. */

import { MIB } from '../../base/limits.ts';

/** In bytes per second. */
export interface JobRates {
  /** The job is never slower, however long clients wait. This rate meets its goal. */
  readonly least: number;
  /** The rate while clients do not wait longer than usual. */
  readonly full: number;
}

const DAY_SECONDS = 86_400;
/** A job also rests, and waits for answers. */
const MARGIN = 1.1;

/** A small node needs less than these rates for its goals, but it can easily do them. */
const REPAIR_MIN: JobRates = { least: 16 * MIB, full: 256 * MIB };
const SCRUB_MIN: JobRates = { least: 4 * MIB, full: 32 * MIB };
const COMPACTION_MIN: JobRates = { least: 16 * MIB, full: 256 * MIB };

function ratesFor(bytes: number, goalDays: number, min: JobRates): JobRates {
  const needed = Math.ceil((MARGIN * bytes) / (goalDays * DAY_SECONDS));
  return { least: Math.max(min.least, needed), full: Math.max(min.full, 2 * needed) };
}

/**
 * The other nodes together send the copies of a lost one within a day. That node is taken to be as
 * large as this one. `chosen` is the value of --repair-rate.
 */
export function repairRates(storedBytes: number, livingNodes: number, chosen?: number): JobRates {
  if (chosen !== undefined) return { least: chosen, full: 4 * chosen };
  return ratesFor(storedBytes / Math.max(1, livingNodes - 1), 1, REPAIR_MIN);
}

/** A pass takes at most two weeks. `chosen` is the value of --scrub-rate. */
export function scrubRates(storedBytes: number, chosen?: number): JobRates {
  return chosen === undefined ? ratesFor(storedBytes, 14, SCRUB_MIN) : { least: chosen, full: chosen };
}

/** The live bytes of all segments that are worth a rewrite are copied within a week. */
export const compactionRates = (liveBytes: number): JobRates => ratesFor(liveBytes, 7, COMPACTION_MIN);
