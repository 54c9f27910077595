/** Spans of time as operators write them. */

export const MINUTE = 60;
export const HOUR = 3_600;
export const DAY = 86_400;

/** A capital M is no unit, because systemd reads it as a month. */
const UNITS: readonly (readonly [name: RegExp, seconds: number])[] = [
  [/^ms$/, 0.001],
  [/^(s|secs?|seconds?)$/i, 1],
  [/^m$/, MINUTE],
  [/^(mins?|minutes?)$/i, MINUTE],
  [/^(h|hrs?|hours?)$/i, HOUR],
  [/^(d|days?)$/i, DAY],
  [/^(w|weeks?)$/i, 7 * DAY],
  [/^(mo|months?)$/i, 30 * DAY],
  [/^(y|years?)$/i, 365 * DAY],
];
const TERM = /(\d+(?:\.\d+)?) ?([a-z]+) ?/giy;

/** NaN if `text` is not a duration. */
export function secondsOfDuration(text: string): number {
  if (/^\d+$/.test(text)) return Number(text);
  const terms = [...text.matchAll(TERM)];
  if (text === '' || terms.map(([term]) => term).join('') !== text) return Number.NaN;
  const unitOf = (unit: string): number => UNITS.find(([name]) => name.test(unit))?.[1] ?? Number.NaN;
  const sum = terms.reduce((seconds, [, count, unit = '']) => seconds + Number(count) * unitOf(unit), 0);
  // 1.1 * 3600 is not exact.
  return Math.round(sum * 1e6) / 1e6;
}
