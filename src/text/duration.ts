import { InvalidArgumentError } from 'commander';

/** Spans of time as operators write them. */

const MINUTE = 60;
const HOUR = 3_600;
const DAY = 86_400;
/** Ten years. A larger value is a slip. */
const SECONDS_MAX = 3_650 * DAY;

/** A capital M is no unit, because systemd reads it as a month. */
const UNITS: readonly (readonly [name: RegExp, seconds: number])[] = [
  [/^ms$/, 0.001],
  [/^(s|secs?|seconds?)$/i, 1],
  [/^m$/, MINUTE],
  [/^(mins?|minutes?)$/i, MINUTE],
  [/^(h|hrs?|hours?)$/i, HOUR],
  [/^(d|days?)$/i, DAY],
  [/^(w|weeks?)$/i, 7 * DAY],
];
const TERM = /(\d+(?:\.\d+)?) ?([a-z]+) ?/giy;

/** NaN if `text` is not a duration. */
function secondsOf(text: string): number {
  if (/^\d+$/.test(text)) return Number(text);
  const terms = [...text.matchAll(TERM)];
  if (text === '' || terms.map(([term]) => term).join('') !== text) return Number.NaN;
  const unitOf = (unit: string): number => UNITS.find(([name]) => name.test(unit))?.[1] ?? Number.NaN;
  const sum = terms.reduce((seconds, [, count, unit = '']) => seconds + Number(count) * unitOf(unit), 0);
  // 1.1 * 3600 is not exact.
  return Math.round(sum * 1e6) / 1e6;
}

const shortText = (seconds: number): string => {
  if (seconds >= DAY && seconds % DAY === 0) return `${seconds / DAY}d`;
  return seconds >= HOUR && seconds % HOUR === 0 ? `${seconds / HOUR}h` : `${seconds}s`;
};

/** A parser of whole seconds from `min` to `max`: `90`, `90s`, `1.5h`, `1h30m`, `14 days`. */
export const duration =
  (min: number, max: number) =>
  (text: string): number => {
    const seconds = secondsOf(text.trim());
    if (Number.isInteger(seconds) && seconds >= min && seconds <= max) return seconds;
    throw new InvalidArgumentError(
      `Write a whole number of seconds, or one with s, m, h, d or w, such as 30m; from ${shortText(min)} to ${shortText(max)}.`,
    );
  };

export const parseDuration = duration(1, SECONDS_MAX);

/** `120 s`, `36 hours`, `14 days`. */
export function formatDuration(ms: number): string {
  const seconds = Math.round(ms / 1000);
  if (seconds > DAY && seconds % DAY === 0) return `${seconds / DAY} days`;
  return seconds > HOUR && seconds % HOUR === 0 ? `${seconds / HOUR} hours` : `${seconds} s`;
}
