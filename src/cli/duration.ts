import { InvalidArgumentError } from 'commander';

/** Spans of time as operators write them. */

const UNIT_SECONDS = { w: 604_800, d: 86_400, h: 3_600, m: 60, s: 1 } as const;
/** Ten years. A larger value is a slip. */
const SECONDS_MAX = 3_650 * UNIT_SECONDS.d;

/** Seconds of `90`, `90s`, `30m`, `36h`, `14d` or `2w`. Throws InvalidArgumentError. */
export function parseDuration(text: string): number {
  const [, count, unit = 's'] = /^(\d+) ?([wdhms])?$/.exec(text.trim()) ?? [];
  const seconds = Number(count) * UNIT_SECONDS[unit as keyof typeof UNIT_SECONDS];
  if (seconds >= 1 && seconds <= SECONDS_MAX) return seconds;
  throw new InvalidArgumentError(
    'Write a whole number of seconds, or one with s, m, h, d or w, such as 14d; from 1s to 3650d.',
  );
}

/** `120 s`, `36 hours`, `14 days`. */
export function formatDuration(ms: number): string {
  const seconds = Math.round(ms / 1000);
  const { d, h } = UNIT_SECONDS;
  if (seconds > d && seconds % d === 0) return `${seconds / d} days`;
  return seconds > h && seconds % h === 0 ? `${seconds / h} hours` : `${seconds} s`;
}
