/** Conversions between a point in time and its milliseconds since 1970. */

export interface Instant {
  readonly sec: number;
  readonly nsec: number;
}

export function instantOfMs(ms: number): Instant {
  const sec = Math.floor(ms / 1000);
  return { sec, nsec: (ms - sec * 1000) * 1e6 };
}

export const isBefore = (a: Instant, b: Instant): boolean =>
  a.sec === b.sec ? a.nsec < b.nsec : a.sec < b.sec;

/** Whole milliseconds, rounded down. */
export const msOfInstant = ({ sec, nsec }: Instant): number => sec * 1000 + Math.floor(nsec / 1e6);

/** The range of `Date`, on either side of 1970. */
const DATE_MS_MAX = 8.64e15;

/** The nearest `Date`. A mount can set times beyond its range, and an invalid date has no text. */
export const dateOf = (time: Instant): Date =>
  new Date(Math.min(Math.max(msOfInstant(time), -DATE_MS_MAX), DATE_MS_MAX));

/** The time of a moment in whole milliseconds. Rounded down, it would name the moment before. */
export const roundedUp = ({ sec, nsec }: Instant): Instant => instantOfMs(sec * 1000 + Math.ceil(nsec / 1e6));

/** The first second of the year 1, and the last one of 9999. */
const [SEC_MIN, SEC_MAX] = [-62_135_596_800, 253_402_300_799];

/** The nearest date whose year has four digits. Clients of HTTP and S3 refuse others. */
export const fourDigitDateOf = (sec: number): Date =>
  new Date(Math.min(Math.max(sec, SEC_MIN), SEC_MAX) * 1000);

/**
 * A time in milliseconds as the seconds that `utimes` of Node.js takes. It has a microsecond more,
 * because the conversion of a fraction may round down, and lose a whole millisecond. It is text,
 * because Node.js takes a negative number for the present time.
 */
export const utimesSeconds = (ms: number): string => String((ms + 0.001) / 1000);

/** Such as `2026-01-31T17:00:00Z`. */
export const utcText = ({ sec }: Pick<Instant, 'sec'>): string =>
  `${new Date(sec * 1000).toISOString().slice(0, 19)}Z`;

/** Exact to the nanosecond, which a number of milliseconds since 1970 is not. */
export function secondsBefore({ sec, nsec }: Instant, seconds: number): Instant {
  const rest = nsec - Math.round((seconds % 1) * 1e9);
  const borrowed = Number(rest < 0);
  return { sec: sec - Math.floor(seconds) - borrowed, nsec: rest + borrowed * 1e9 };
}
