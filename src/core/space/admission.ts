import { equalBytes } from '../../base/bytes.ts';
import { isDirectory } from '../../base/posix.ts';
import type { Op } from '../../gen/ringfs/v1/namespace.ts';
import { entriesNamedBy, nodeMadeBy } from '../namespace/operations.ts';

/** The room on the disk of one voter, as the leader knows it. */
export interface VoterRoom {
  /** May be negative. Infinite for a server of a release that does not report it. */
  readonly bytes: number;
  /** Other data has taken the room, and not the growth of the metadata. */
  readonly displaced: boolean;
}

/**
 * The room of the cluster: that of its fullest voter. `answering` lacks the voters that are down.
 *
 * A voter whose disk other data has filled is a failed machine. It does not stop the cluster, as
 * long as the others are a majority.
 */
export function clusterRoomBytes(answering: readonly VoterRoom[], voters: number): number {
  const sound = answering.filter(({ displaced }) => !displaced);
  const counted = sound.length > voters / 2 ? sound : answering;
  return Math.min(...counted.map(({ bytes }) => bytes));
}

/**
 * Whether a commit is refused while the metadata has no room. All that readers need is
 * accepted, and all that leads to less data.
 */
export function needsRoom(ops: readonly Op[]): boolean {
  return ops.some(grows) && !emptiesDirectory(ops);
}

/** Whether a commit must fit into the quotas. Removals need not. */
export function needsQuota(ops: readonly Op[]): boolean {
  return ops.some((op) => grows(op) || shiftsUsage(op)) && !emptiesDirectory(ops);
}

function shiftsUsage({ body }: Op): boolean {
  if (body?.$case === 'rename') return body.value.parent !== body.value.newParent;
  return body?.$case === 'setAttr' && (body.value.uid ?? body.value.gid) !== undefined;
}

/**
 * FLUSHDB of Redis moves a directory away, to delete it later, and puts an empty one in its place.
 */
function emptiesDirectory([first, second, ...more]: readonly Op[]): boolean {
  if (first === undefined || second === undefined || more.length > 0) return false;
  const [away, to] = entriesNamedBy(first);
  const made = nodeMadeBy(second);
  if (away === undefined || to === undefined || made === undefined) return false;
  return isDirectory(made) && made.parent === away.parent && equalBytes(made.name, away.name);
}

function grows({ body }: Op): boolean {
  switch (body?.$case) {
    case 'makeNode':
    case 'link':
    case 'appendExtents':
    case 'copyRange':
    case 'setXattr':
      return true;
    case 'writeExtents':
      // A rewrite into blocks frees inline content, or blocks that are mostly unused.
      return !body.value.keepTimes || body.value.extents.some(({ inline }) => inline.length > 0);
    case 'fallocate':
      return body.value.reserve === true;
    case 'unlink':
    case 'removeDir':
    case 'rename':
    case 'setAttr':
    case 'removeXattr':
    case 'setLock':
    case 'cancelLock':
    case undefined:
      return false;
  }
}
