import { InvalidArgumentError } from 'commander';
import { DAY, HOUR, secondsOfDuration } from '../base/duration.ts';

/** Spans of time in options and messages. */

/** Ten years. A larger value is a slip. */
const SECONDS_MAX = 3_650 * DAY;

const shortText = (seconds: number): string => {
  if (seconds >= DAY && seconds % DAY === 0) return `${seconds / DAY}d`;
  return seconds >= HOUR && seconds % HOUR === 0 ? `${seconds / HOUR}h` : `${seconds}s`;
};

/** A parser of whole seconds from `min` to `max`: `90`, `90s`, `1.5h`, `1h30m`, `14 days`. */
export const duration =
  (min: number, max: number) =>
  (text: string): number => {
    const seconds = secondsOfDuration(text.trim());
    if (Number.isInteger(seconds) && seconds >= min && seconds <= max) return seconds;
    throw new InvalidArgumentError(
      `Write a whole number of seconds, or one with s, m, h, d, w, mo or y, such as 30m; from ${shortText(min)} to ${shortText(max)}.`,
    );
  };

export const parseDuration = duration(1, SECONDS_MAX);

/** `120 s`, `36 hours`, `14 days`. */
export function formatDuration(ms: number): string {
  const seconds = Math.round(ms / 1000);
  if (seconds > DAY && seconds % DAY === 0) return `${seconds / DAY} days`;
  return seconds > HOUR && seconds % HOUR === 0 ? `${seconds / HOUR} hours` : `${seconds} s`;
}
