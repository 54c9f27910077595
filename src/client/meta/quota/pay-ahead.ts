import { FsError } from '../../../base/errno.ts';
import { isDirectory } from '../../../base/posix.ts';
import { isCreated } from '../../../core/namespace/change-set.ts';
import { chargedBytes } from '../../../core/namespace/reservations.ts';
import type { ChangeSet } from '../../../core/namespace/types.ts';
import { chargedDirectory, guestsOf } from '../../../core/namespace/usage/charge.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Growth } from '../../../ports/credit.ts';
import type { Credit } from './credit.ts';

/** An inode gets a name in another directory. */
type Shift = readonly [attr: Attr, from: number, to: number];

/**
 * Spends credit for a change that is about to be answered ahead of the cluster. Returns the growth
 * for which credit is missing, or `cluster` if only the leader can judge the change.
 */
export function payAhead(credit: Credit, changes: ChangeSet): 'paid' | 'cluster' | Growth {
  const { inodes, before } = changes;
  const made = new Map<number, number>();
  /** The leader does not know the directories that this change makes. */
  const placeOf = (attr: Attr): number => {
    const directory = isDirectory(attr) ? attr.parent : chargedDirectory(attr);
    return made.get(directory) ?? directory;
  };
  for (const inode of inodes) {
    if (isCreated(inode) && isDirectory(inode.attr)) made.set(inode.attr.ino, placeOf(inode.attr));
  }
  const growths: Growth[] = [];
  const shifts = guestsOf(changes).map(
    ({ attr, directory }): Shift => [attr, placeOf(attr), made.get(directory) ?? directory],
  );
  for (const [i, { attr }] of inodes.entries()) {
    const old = before[i];
    const { uid, gid } = attr;
    const whole = { directory: placeOf(attr), uid, gid, bytes: chargedBytes(attr), files: 1 };
    if (old === undefined) {
      growths.push(whole);
      continue;
    }
    // A removal needs no room. A directory also loses a link with each subdirectory.
    if (attr.nlink === 0 ? old.nlink > 0 : attr.nlink < old.nlink && !isDirectory(attr)) continue;
    if (placeOf(old) !== whole.directory) shifts.push([attr, placeOf(old), whole.directory]);
    if (uid !== old.uid || gid !== old.gid) growths.push({ ...whole, directory: 0 });
    const bytes = whole.bytes - chargedBytes(old);
    if (bytes > 0) growths.push({ ...whole, bytes, files: 0 });
  }
  for (const [{ uid, gid }, ...directories] of shifts) {
    const unknown = directories.find((directory) => credit.scopeOf(directory) === undefined);
    if (unknown !== undefined) return { directory: unknown, uid, gid, bytes: 0, files: 0 };
    const [from, to] = directories.map((directory) => credit.scopeOf(directory)!.join());
    if (from !== to) return 'cluster';
  }
  // What is spent before a failure comes back with the next recall.
  const unpaid = growths.find((growth) => !credit.trySpend(growth));
  if (unpaid !== undefined) return unpaid;
  for (const [directory, parent] of made) credit.made(directory, parent);
  return 'paid';
}

/** Resolves with false if the quota is used up. The leader may accept the change as a whole. */
export async function obtainAhead(
  credit: Credit,
  growth: Growth,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  try {
    await credit.obtain(growth, signal);
    return true;
  } catch (error) {
    if (error instanceof FsError && error.code === 'EDQUOT') return false;
    throw error;
  }
}
