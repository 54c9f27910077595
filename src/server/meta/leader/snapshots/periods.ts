import { DAY } from '../../../../base/duration.ts';
import { FsError } from '../../../../base/errno.ts';
import { instantOn, lastDayAt } from '../../../../base/time-of-day.ts';
import type { Schedule, ScheduleStart, Snapshot } from '../../../../gen/ringfs/v1/namespace.ts';

/** The periods of a schedule. Times are Unix times in seconds. */

/** 5 January 1970, as days since the first. */
const FIRST_MONDAY = 4;

/** Such as `hourly-2026-01-31T17.00Z`. */
function nameAt({ name, everySeconds }: Schedule, sec: number): string {
  const time = new Date(sec * 1000).toISOString();
  return `${name}-${time.slice(0, everySeconds % 60 === 0 ? 16 : 19).replaceAll(':', '.')}Z`;
}

/** The period that has the time `sec`. Throws FsError EINVAL. */
export function periodAt(
  everySeconds: number,
  start: ScheduleStart,
  sec: number,
): { readonly fromSec: number; readonly untilSec: number } {
  const days = everySeconds / DAY;
  if (!Number.isInteger(days)) throw new FsError('EINVAL', 'a time of day needs a period of whole days');
  const today = lastDayAt(sec * 1000, start);
  if (Number.isNaN(today)) throw new FsError('EINVAL', `the leader knows no time zone ${start.zone}`);
  const anchor = FIRST_MONDAY + start.weekday;
  const first = anchor + days * Math.floor((today - anchor) / days);
  return { fromSec: instantOn(first, start) / 1000, untilSec: instantOn(first + days, start) / 1000 };
}

/**
 * The name of the snapshot that is due at `sec`. Undefined if one of `taken` serves this period.
 * Throws FsError.
 *
 * Without `start`, periods are counted from 1970 in UTC, and name their snapshots. With it, a
 * snapshot is named after the minute in which it is taken.
 */
export function dueName(
  schedule: Schedule,
  taken: readonly Pick<Snapshot, 'name' | 'time'>[],
  sec: number,
): string | undefined {
  const { everySeconds, start } = schedule;
  const name = nameAt(schedule, start === undefined ? sec - (sec % everySeconds) : sec);
  if (taken.some((each) => each.name === name)) return undefined;
  if (start === undefined) return name;
  const { fromSec, untilSec } = periodAt(everySeconds, start, sec);
  return taken.some(({ time }) => time && time.sec >= fromSec && time.sec < untilSec) ? undefined : name;
}
