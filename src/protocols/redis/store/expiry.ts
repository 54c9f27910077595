import { instantOfMs, msOfInstant } from '../../../base/instant.ts';
import { S_ISVTX } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Marks } from '../../../ports/whole-files.ts';

/**
 * The deadline of a key is the atime of its file, if the file has the sticky bit. Linux ignores
 * this bit on files, and no read moves the atime of such a file. So the deadline comes with the
 * attributes, and needs no further read. Undefined: the key does not expire.
 */
export const deadlineOf = ({ mode, atimeSec, atimeNsec }: Attr): number | undefined =>
  (mode & S_ISVTX) === 0 ? undefined : msOfInstant({ sec: atimeSec, nsec: atimeNsec });

/** What gives a file of this mode a deadline, or takes it away. */
export const marksOf = (mode: number, deadlineMs: number | undefined): Marks =>
  deadlineMs === undefined
    ? { mode: mode & 0o7777 & ~S_ISVTX }
    : { mode: (mode & 0o7777) | S_ISVTX, atime: instantOfMs(deadlineMs) };

export const isPast = (deadlineMs: number | undefined, nowMs: number): boolean =>
  deadlineMs !== undefined && deadlineMs <= nowMs;
