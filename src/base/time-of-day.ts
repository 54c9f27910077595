/** The calendar of a time zone, for schedules. All instants are Unix times in milliseconds. */

import { TZDate } from '@date-fns/tz';

export interface TimeOfDay {
  /** Minutes since midnight. */
  readonly minute: number;
  /** A name of the IANA database, such as Europe/Berlin. */
  readonly zone: string;
}

const DAY_MS = 86_400_000;
/** 1 January 1970 was a Thursday, and weeks begin on Monday. */
const DAYS_SINCE_MONDAY_AT_ZERO = 3;

/** The date of an instant in a zone, as days since 1 January 1970. */
export function dayOf(ms: number, zone: string): number {
  const date = new TZDate(ms, zone);
  return Date.UTC(date.getFullYear(), date.getMonth(), date.getDate()) / DAY_MS;
}

export const weekOfDay = (day: number): number => Math.floor((day + DAYS_SINCE_MONDAY_AT_ZERO) / 7);

export function monthOfDay(day: number): number {
  const date = new Date(day * DAY_MS);
  return 12 * date.getUTCFullYear() + date.getUTCMonth();
}

/** Each day has one such instant, also if its clocks skip or repeat this time. */
export function instantOn(day: number, { minute, zone }: TimeOfDay): number {
  return new TZDate(1970, 0, 1 + day, Math.floor(minute / 60), minute % 60, zone).getTime();
}

/** The last day whose instant `at` is not later than `nowMs`. */
export function lastDayAt(nowMs: number, at: TimeOfDay): number {
  const today = dayOf(nowMs, at.zone);
  return instantOn(today, at) <= nowMs ? today : today - 1;
}
