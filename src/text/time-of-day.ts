/** The options `--at` and `--zone`. The parsers throw InvalidArgumentError. */

import { InvalidArgumentError } from 'commander';
import type { TimeOfDay } from '../base/time-of-day.ts';

/** Returns the minutes since midnight. */
export function parseMinute(text: string): number {
  const match = /^([01]?\d|2[0-3]):([0-5]\d)$/.exec(text.trim());
  if (match === null) throw new InvalidArgumentError('Write a time from 00:00 to 23:59, such as 02:30.');
  return 60 * Number(match[1]) + Number(match[2]);
}

export function parseZone(text: string): string {
  const name = text.trim();
  // Newer versions of Node.js also take offsets, which a server with an older one would not know.
  if (/^[A-Za-z]/.test(name) && isZone(name)) return name;
  throw new InvalidArgumentError('Write the name of a time zone, such as Europe/Berlin or UTC.');
}

function isZone(timeZone: string): boolean {
  try {
    new Intl.DateTimeFormat('en', { timeZone }).format(0);
    return true;
  } catch {
    return false;
  }
}

/** The zone of this machine, or UTC if it has no name. */
export function localZone(): string {
  const { timeZone = '' } = new Intl.DateTimeFormat().resolvedOptions();
  return /^[A-Za-z]/.test(timeZone) && isZone(timeZone) ? timeZone : 'UTC';
}

const twoDigits = (number: number): string => String(number).padStart(2, '0');

/** Such as `02:30 Europe/Berlin`. */
export const timeOfDayText = ({ minute, zone }: TimeOfDay): string =>
  `${twoDigits(Math.floor(minute / 60))}:${twoDigits(minute % 60)} ${zone}`;

export const WEEKDAYS: readonly string[] = [
  'Monday',
  'Tuesday',
  'Wednesday',
  'Thursday',
  'Friday',
  'Saturday',
  'Sunday',
];

/** Returns the days since Monday. */
export function parseWeekday(text: string): number {
  const name = text.trim().toLowerCase();
  const day = WEEKDAYS.findIndex((each) => name.length >= 3 && each.toLowerCase().startsWith(name));
  if (day < 0) throw new InvalidArgumentError('Write a day of the week, such as sunday or sun.');
  return day;
}
