import type { Attr, ReapOrphans } from '../../gen/ringfs/v1/namespace.ts';
import type { OrphanRow } from '../../gen/ringfs/v1/rows.ts';
import { type DropBudget, dropChunks, isSpent } from './content.ts';
import { nextVersion } from './context.ts';
import { addToCounters, countReserved } from './counters.ts';
import { CLUSTER_KEY, inodeKey, orphanKey, xattrKey, xattrNamesKey } from './keys.ts';
import { LEVEL, levelOf } from './level.ts';
import { done, refused } from './outcome.ts';
import { ATTR, CLUSTER, ORPHAN, XATTR_NAMES } from './rows.ts';
import type { ApplyOutcome, Rows } from './types.ts';

/**
 * Deletes orphans, which are inodes without a name. An open handle can still read and change an
 * orphan, so all its rows stay until then. Once no session has them open, the leader proposes this
 * command until all are gone. One command deletes at most `chunksMax` chunks, and about
 * `extentsMax` extents. `value` is the number of inodes that are left.
 *
 * Only an inode that was made without a name can still get one. This takes a session that has it
 * open, and is refused after the first step of the deletion. An inode with a name is skipped.
 */
export function reapOrphans(rows: Rows, index: number, command: ReapOrphans): ApplyOutcome {
  const { inos, chunksMax, extentsMax } = command;
  const isLimited =
    extentsMax !== undefined && levelOf(rows.read(CLUSTER_KEY, CLUSTER)) >= LEVEL.reapedExtents;
  const budget = { chunks: chunksMax, extents: isLimited ? extentsMax : Number.POSITIVE_INFINITY };
  if (isSpent(budget)) return refused(index, 'EINVAL', 'nothing to be done');
  const reaped: number[] = [];
  let left = 0;
  for (const [i, ino] of inos.entries()) {
    const outcome = reap(rows, index, ino, budget);
    if (outcome === 'unfinished') {
      left = inos.length - i;
      break;
    }
    if (outcome === 'reaped') reaped.push(ino);
  }
  if (reaped.length > 0) addToCounters(rows, index, { inodes: -reaped.length });
  return { ...done(index, left), reaped };
}

/** Undefined if the inode is no orphan. */
function reap(
  rows: Rows,
  index: number,
  ino: number,
  budget: DropBudget,
): 'reaped' | 'unfinished' | undefined {
  rows.require([inodeKey(ino), orphanKey(ino)]);
  const attr = rows.read(inodeKey(ino), ATTR);
  const orphan = rows.read(orphanKey(ino), ORPHAN);
  if (attr === undefined || orphan === undefined) return undefined;
  if (!dropContent(rows, index, attr, orphan, budget)) return 'unfinished';
  dropInode(rows, attr);
  countReserved(rows, index, attr, undefined);
  return 'reaped';
}

/** Returns false if chunks are left. */
function dropContent(rows: Rows, index: number, attr: Attr, orphan: OrphanRow, budget: DropBudget): boolean {
  // Only regular files have chunk rows, and each chunk row has at least one allocated byte.
  if (attr.allocatedBytes === 0) return true;
  if (isSpent(budget)) return false;
  const { hasMore, allocatedBytes } = dropChunks(rows, index, attr, budget);
  if (!hasMore) return true;
  const { ino } = attr;
  if (orphan.linkable) rows.write(orphanKey(ino), ORPHAN, { ...orphan, linkable: false });
  const version = nextVersion(attr);
  const rest = { ...attr, allocatedBytes, reserved: undefined, version, dataVersion: version };
  rows.write(inodeKey(ino), ATTR, rest);
  countReserved(rows, index, attr, rest);
  return false;
}

function dropInode(rows: Rows, { ino, hasXattrs }: Attr): void {
  const xattrs = hasXattrs ? rows.read(xattrNamesKey(ino), XATTR_NAMES) : undefined;
  for (const name of xattrs?.names ?? []) rows.del(xattrKey(ino, name));
  if (xattrs !== undefined) rows.del(xattrNamesKey(ino));
  rows.del(inodeKey(ino));
  rows.del(orphanKey(ino));
}
