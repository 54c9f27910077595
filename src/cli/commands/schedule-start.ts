import { DAY } from '../../base/duration.ts';
import type { Schedule, ScheduleStart } from '../../gen/ringfs/v1/namespace.ts';
import { usageError } from '../../text/cli-error.ts';
import { localZone, timeOfDayText, WEEKDAYS } from '../../text/time-of-day.ts';

/** When the periods of a schedule of snapshots begin. */

export interface StartFlags {
  /** Seconds. */
  readonly every: number;
  /** Minutes since midnight. */
  readonly at?: number | undefined;
  readonly zone?: string | undefined;
  /** Days since Monday. */
  readonly on?: number | undefined;
}

const WEEK = 7 * DAY;

export const namesStart = ({ at, zone, on }: StartFlags): boolean => (at ?? zone ?? on) !== undefined;

/** Each flag replaces one part of the start of the schedule `before`. Throws a usage error. */
export function wantedStart(
  before: Pick<Schedule, 'everySeconds' | 'start'> | undefined,
  flags: StartFlags,
): ScheduleStart | undefined {
  const { every, at, zone, on } = flags;
  const isWeekly = every % WEEK === 0;
  if (on !== undefined && !isWeekly) {
    throw usageError('--on needs a period of whole weeks', 'write --every 7d');
  }
  if (every % DAY !== 0) {
    if (!namesStart(flags)) return undefined;
    throw usageError('--at and --zone need a period of whole days', 'write --every 1d, or leave them out');
  }
  const earlier = before?.start;
  if (earlier === undefined && !namesStart(flags)) {
    // Counted from 1970, a week would begin on Thursday. A schedule that does so keeps its rhythm.
    return isWeekly && before?.everySeconds !== every
      ? { minute: 0, zone: localZone(), weekday: 0 }
      : undefined;
  }
  return {
    minute: at ?? earlier?.minute ?? 0,
    zone: zone ?? earlier?.zone ?? localZone(),
    weekday: isWeekly ? (on ?? earlier?.weekday ?? 0) : 0,
  };
}

/** Such as `on Monday at 02:30 Europe/Berlin`. Empty without a start. */
export function startText({ everySeconds, start }: Pick<Schedule, 'everySeconds' | 'start'>): string {
  if (start === undefined) return '';
  return `${everySeconds % WEEK === 0 ? `on ${WEEKDAYS[start.weekday]} ` : ''}at ${timeOfDayText(start)}`;
}

/** The fields of a schedule's JSON, in the words of the flags. */
export function startJson({ everySeconds, start }: Pick<Schedule, 'everySeconds' | 'start'>): object {
  if (start === undefined) return {};
  const [at] = timeOfDayText(start).split(' ');
  return { at, zone: start.zone, ...(everySeconds % WEEK === 0 && { on: WEEKDAYS[start.weekday] }) };
}
