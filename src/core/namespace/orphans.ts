import type { Attr, ReapOrphans } from '../../gen/ringfs/v1/namespace.ts';
import type { OrphanRow } from '../../gen/ringfs/v1/rows.ts';
import { dropChunks } from './content.ts';
import { nextVersion } from './context.ts';
import { addToCounters, countReserved } from './counters.ts';
import { inodeKey, orphanKey, xattrKey, xattrNamesKey } from './keys.ts';
import { done, refused } from './outcome.ts';
import { ATTR, ORPHAN, XATTR_NAMES } from './rows.ts';
import type { ApplyOutcome, Rows } from './types.ts';

/**
 * Deletes orphans, which are inodes without a name. An open handle can still read and change an
 * orphan, so all its rows stay until then. Once no session has them open, the leader proposes this
 * command until all are gone. One command deletes at most `chunksMax` chunks. `value` is the number
 * of inodes that are left.
 *
 * Only an inode that was made without a name can still get one. This takes a session that has it
 * open, and is refused after the first step of the deletion. An inode with a name is skipped.
 */
export function reapOrphans(rows: Rows, index: number, { inos, chunksMax }: ReapOrphans): ApplyOutcome {
  if (chunksMax === 0) return refused(index, 'EINVAL', 'nothing to be done');
  const reaped: number[] = [];
  let budget = chunksMax;
  let left = 0;
  for (const [i, ino] of inos.entries()) {
    const dropped = reap(rows, index, ino, budget);
    if (dropped === 'unfinished') {
      left = inos.length - i;
      break;
    }
    if (dropped === undefined) continue;
    budget -= dropped;
    reaped.push(ino);
  }
  if (reaped.length > 0) addToCounters(rows, index, { inodes: -reaped.length });
  return { ...done(index, left), reaped };
}

/** Returns the number of deleted chunks. Undefined if the inode is no orphan. */
function reap(rows: Rows, index: number, ino: number, chunksMax: number): number | 'unfinished' | undefined {
  rows.require([inodeKey(ino), orphanKey(ino)]);
  const attr = rows.read(inodeKey(ino), ATTR);
  const orphan = rows.read(orphanKey(ino), ORPHAN);
  if (attr === undefined || orphan === undefined) return undefined;
  const dropped = dropContent(rows, index, attr, orphan, chunksMax);
  if (dropped === undefined) return 'unfinished';
  dropInode(rows, attr);
  countReserved(rows, index, attr, undefined);
  return dropped;
}

/** Returns the number of deleted chunks. Undefined if some are left. */
function dropContent(
  rows: Rows,
  index: number,
  attr: Attr,
  orphan: OrphanRow,
  chunksMax: number,
): number | undefined {
  // Only regular files have chunk rows, and each chunk row has at least one allocated byte.
  if (attr.allocatedBytes === 0) return 0;
  if (chunksMax === 0) return undefined;
  const { dropped, left, allocatedBytes } = dropChunks(rows, index, attr, chunksMax);
  if (left === 0) return dropped;
  const { ino } = attr;
  if (orphan.linkable) rows.write(orphanKey(ino), ORPHAN, { ...orphan, linkable: false });
  const version = nextVersion(attr);
  const rest = { ...attr, allocatedBytes, reserved: undefined, version, dataVersion: version };
  rows.write(inodeKey(ino), ATTR, rest);
  countReserved(rows, index, attr, rest);
  return undefined;
}

function dropInode(rows: Rows, { ino, hasXattrs }: Attr): void {
  const xattrs = hasXattrs ? rows.read(xattrNamesKey(ino), XATTR_NAMES) : undefined;
  for (const name of xattrs?.names ?? []) rows.del(xattrKey(ino, name));
  if (xattrs !== undefined) rows.del(xattrNamesKey(ino));
  rows.del(inodeKey(ino));
  rows.del(orphanKey(ino));
}
