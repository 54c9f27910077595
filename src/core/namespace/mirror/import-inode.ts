import { equalBytes } from '../../../base/bytes.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { fileType, isDirectory } from '../../../base/posix.ts';
import type { Attr, Time } from '../../../gen/ringfs/v1/namespace.ts';
import { type CommitContext, fail } from '../context.ts';
import { takeImportedIno } from '../counters.ts';
import { orphanKey } from '../keys.ts';
import { addLink } from '../ops/link.ts';
import { checkTime } from '../times.ts';

/** Leaves room for the numbers that promotions skip, below those of the past on a mount. */
const IMPORTED_INO_MAX = 2 ** 52 - 2 ** 40;

/**
 * An import can bring back a number that was deleted, and clients compare its versions with those
 * that they have seen. So its first version is the log index times this, which is more changes than
 * one inode gets for each entry.
 */
const VERSIONS_PER_INDEX = 1024;

/**
 * A row with a version from 2^53 on cannot be decoded. So the leader proposes no import beyond this
 * log index. The margin is for commands in flight, and for later changes of the inodes. A cluster
 * gets here by its eighth `ringfs meta load`.
 */
export const IMPORT_INDEX_MAX = 2 ** 53 / VERSIONS_PER_INDEX - 2 ** 32;

/**
 * The inode for a new entry of a standby or a restored cluster, under the number that it has at the
 * source. It is made, or gets a further name, or stops being an orphan. Throws FsError.
 */
export function importInode(ctx: CommitContext, wanted: Attr, btime: Time): Attr {
  const { ino, parent } = wanted;
  if (ino <= ROOT_INO || ino > IMPORTED_INO_MAX) fail('EINVAL', 'not an inode number');
  checkTime(btime);
  const found = ctx.findInode(ino);
  if (found === undefined) {
    const version = ctx.index * VERSIONS_PER_INDEX;
    const attr = { ...wanted, version, dataVersion: version, btimeSec: btime.sec, btimeNsec: btime.nsec };
    takeImportedIno(ctx.rows, ctx.index, ino);
    ctx.insert(attr);
    return attr;
  }
  if (!isSameKind(found, wanted)) fail('EEXIST', `inode ${ino} is of another kind here`);
  if (isDirectory(found) && found.nlink > 0) fail('EEXIST', `the directory ${ino} has a name`);
  if (found.nlink === 0) ctx.rows.del(orphanKey(ino));
  return isDirectory(found) ? ctx.update(found, { nlink: 2, parent }, false) : addLink(ctx, found, parent);
}

/** Compares what never changes in an inode. */
export const isSameKind = (a: Attr, b: Attr): boolean =>
  fileType(a) === fileType(b) && a.rdev === b.rdev && equalBytes(a.symlinkTarget, b.symlinkTarget);
