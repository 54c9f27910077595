import { NAME_BYTES_MAX } from './limits.ts';

const CONFLICT = / \(conflict of .+, \d{4}-\d\d-\d\d \d\d\.\d\d(?: \d+)?\)(?:\.[^./]*)?$/;

/** Longer endings belong to the name, as in `Dr. No and the others`. */
const EXTENSION = /(?<=[^/])\.[^./ ]{1,16}$/;

const encoder = new TextEncoder();

/**
 * The name under which a local file stays beside the cluster's version, such as
 * `notes (conflict of laptop, 2026-12-23 14.05).txt`. `count` tells several of one minute apart.
 */
export function conflictName(path: string, host: string, when: Date, count = 1): string {
  const slash = path.lastIndexOf('/') + 1;
  const name = path.slice(slash);
  const extension = EXTENSION.exec(name)?.[0] ?? '';
  const number = count === 1 ? '' : ` ${count}`;
  const suffix = ` (conflict of ${host}, ${minuteOf(when)}${number})${extension}`;
  let stem = name.slice(0, name.length - extension.length);
  while (encoder.encode(stem + suffix).length > NAME_BYTES_MAX) stem = [...stem].slice(0, -1).join('');
  return path.slice(0, slash) + stem + suffix;
}

export const isConflictName = (path: string): boolean => CONFLICT.test(path);

const two = (value: number): string => String(value).padStart(2, '0');

/** In the time zone of this machine. Names must not contain a colon on Windows and macOS. */
const minuteOf = (when: Date): string =>
  `${when.getFullYear()}-${two(when.getMonth() + 1)}-${two(when.getDate())} ${two(when.getHours())}.${two(when.getMinutes())}`;
