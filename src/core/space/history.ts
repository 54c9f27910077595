import { GIB } from '../../base/limits.ts';

/** When history must give way to the present (docs/internals/history.md). */

/** History may use free space until a block node has less than this part of its capacity left. */
const SHORT_PART = 0.2;
const VERY_SHORT_PART = 0.1;
/** History that takes less than this part of what is left is not worth dropping. */
const WORTHWHILE_PART = 0.25;
/** Rows of history slow down dumps, and a server that catches up. */
const ROW_BYTES_MAX = 4 * GIB;

/** `severe`: the last minutes go too. */
export type Shortage = 'none' | 'mild' | 'severe';

export interface HistorySpace {
  /** The living block nodes. */
  readonly nodes: readonly { readonly capacityBytes: number; readonly leftBytes: number }[];
  /** On each node: of the blocks that only the past has, and of those that it has just given up. */
  readonly heldBytes: number;
  readonly freeingBytes: number;
  readonly rowBytes: number;
  /** For more metadata. */
  readonly roomBytes: number;
}

export function shortageOf({ nodes, heldBytes, freeingBytes, rowBytes, roomBytes }: HistorySpace): Shortage {
  const isBelow = (part: number, moreBytes: number): boolean =>
    nodes.some(
      ({ capacityBytes, leftBytes }) =>
        leftBytes + moreBytes < Math.min(part * capacityBytes, heldBytes / WORTHWHILE_PART),
    );
  if (isBelow(VERY_SHORT_PART, 0) || rowBytes > Math.min(2 * ROW_BYTES_MAX, roomBytes)) return 'severe';
  const hasManyRows = rowBytes > Math.min(ROW_BYTES_MAX, WORTHWHILE_PART * roomBytes);
  return hasManyRows || isBelow(SHORT_PART, freeingBytes) ? 'mild' : 'none';
}
