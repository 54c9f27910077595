import { type Instant, isBefore } from '../../base/instant.ts';
import { isRegular, S_ISVTX } from '../../base/posix.ts';
import type { Attr, InodeRead, NoteReads } from '../../gen/ringfs/v1/namespace.ts';
import { inodeKey } from './keys.ts';
import { done } from './outcome.ts';
import { ATTR } from './rows.ts';
import type { ApplyOutcome, NotedRead, Rows } from './types.ts';

/** Reads move the access time by the rule of `relatime`. See docs/internals/access-times.md. */

const DAY_SECONDS = 86_400;

export const atimeOf = ({ atimeSec, atimeNsec }: Attr): Instant => ({ sec: atimeSec, nsec: atimeNsec });

/** A read of `attr` at `time`, as the cluster is told of it. */
export const readOf = (attr: Attr, time: Instant): InodeRead => ({
  ino: attr.ino,
  time,
  version: attr.version,
  atime: atimeOf(attr),
});

/** Whether a read at `time` moves the access time. No read moves it backwards. */
export function movesAtime(attr: Attr, time: Instant): boolean {
  const atime = atimeOf(attr);
  // Such a file may be a key of Redis, whose access time is its deadline.
  const hasDeadline = isRegular(attr) && (attr.mode & S_ISVTX) !== 0;
  if (hasDeadline || attr.nlink === 0 || !isBefore(atime, time)) return false;
  return (
    time.sec - atime.sec >= DAY_SECONDS ||
    !isBefore({ sec: attr.mtimeSec, nsec: attr.mtimeNsec }, atime) ||
    !isBefore({ sec: attr.ctimeSec, nsec: attr.ctimeNsec }, atime)
  );
}

/** The inode after a read that arrives late. Returns `attr` itself if the read changes nothing. */
export function afterRead<T extends Attr>(attr: T, { time, version, atime }: InodeRead): T {
  if (time === undefined || !movesAtime(attr, time)) return attr;
  const wasSetSince =
    attr.version !== version && (attr.atimeSec !== atime?.sec || attr.atimeNsec !== atime.nsec);
  return wasSetSince ? attr : { ...attr, atimeSec: time.sec, atimeNsec: time.nsec };
}

/**
 * Writes each row in place, with its version and its stamp. So history, the journal and usage see
 * no change. Delegations do not matter, because a batch has operations and no rows.
 */
export function noteReads(rows: Rows, index: number, { reads }: NoteReads): ApplyOutcome {
  rows.require(reads.map(({ ino }) => inodeKey(ino)));
  const noted: NotedRead[] = [];
  for (const read of reads) {
    const attr = rows.read(inodeKey(read.ino), ATTR);
    if (attr === undefined) continue;
    const next = afterRead(attr, read);
    if (next === attr) continue;
    rows.write(inodeKey(read.ino), ATTR, next);
    noted.push({ attr, time: atimeOf(next) });
  }
  return { ...done(index), reads: noted };
}
