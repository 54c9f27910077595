import type { Attr, ClusterStamp } from '../../gen/ringfs/v1/namespace.ts';
import { knownLevel, LEVEL } from '../namespace/level.ts';

const OTHERS_WRITE = 0o002;

/**
 * Whether any user could have made `entry` in `parent`, and it belongs neither to root, nor to the
 * owner of `parent`, nor to `uid`. An inode from before level 7 is accepted, because an
 * administrator may have given it away on purpose.
 */
export const isPlanted = (
  stamp: Pick<ClusterStamp, 'level' | 'firstGuardedIno'> | undefined,
  parent: Pick<Attr, 'mode' | 'uid'>,
  entry: Pick<Attr, 'ino' | 'uid'>,
  uid: number,
): boolean =>
  (parent.mode & OTHERS_WRITE) !== 0 &&
  ![0, parent.uid, uid].includes(entry.uid) &&
  knownLevel(stamp) >= LEVEL.permissions &&
  entry.ino >= (stamp?.firstGuardedIno ?? 0);
