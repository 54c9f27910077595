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
