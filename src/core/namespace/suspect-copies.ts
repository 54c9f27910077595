import type { BlockCopy } from '../../gen/ringfs/v1/namespace.ts';
import type { ReclaimRow } from '../../gen/ringfs/v1/rows.ts';

/**
 * A copy without a row is garbage if the metadata is right. Many such copies suggest that it is
 * not. docs/internals/garbage.md explains the three signs.
 */

/** Fewer copies of another history are collected. One interrupted upload leaves about as many. */
export const OTHER_HISTORY_COPIES_MIN = 8;
/** Fewer unexplained copies are collected. An aborted upload of 512 MiB leaves as many. */
export const UNEXPLAINED_COPIES_MIN = 128;

export interface Evidence {
  /**
   * Number of copies that a node has listed. They are sorted by hash, so they are a fair sample.
   */
  readonly listed: number;
  /** Those of them that have no row. */
  readonly rowless: readonly BlockCopy[];
  /** No client of this history has known a higher index. */
  readonly appliedIndex: number;
  /** A restore or a forced recovery has begun this epoch. */
  readonly recovered: boolean;
  /** As in GarbageHold. */
  readonly releasedUpTo: number | undefined;
  readonly reclaim: Pick<ReclaimRow, 'floor' | 'droppedBlocks'>;
}

/** Whether the copies without a row are too many to be taken for garbage. */
export function isImplausible(evidence: Evidence): boolean {
  const { listed, appliedIndex, recovered, releasedUpTo, reclaim } = evidence;
  const copies = evidence.rowless.filter(({ uploadedAt }) => uploadedAt > (releasedUpTo ?? -1));
  const count = (fits: (uploadedAt: number) => boolean): number =>
    copies.filter(({ uploadedAt }) => fits(uploadedAt)).length;
  const ofOtherHistory =
    recovered && releasedUpTo === undefined ? copies.length : count((at) => at > appliedIndex);
  if (ofOtherHistory >= OTHER_HISTORY_COPIES_MIN) return true;
  // A node that was away has missed the deletion of blocks whose rows were dropped.
  const missedDeletes = Math.min(
    count((at) => at < reclaim.floor),
    reclaim.droppedBlocks,
  );
  const unexplained = copies.length - missedDeletes;
  return unexplained >= UNEXPLAINED_COPIES_MIN && unexplained > listed / 2;
}
