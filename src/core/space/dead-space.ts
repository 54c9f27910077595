/** When a block node frees the space of deleted blocks, and how much of it counts as free. */

/** A rewrite of a segment with this dead part copies 19 bytes for each byte that it frees. */
const DEAD_PART_LEAST = 0.05;

/**
 * Points of a line: the free part of a node, and the dead part from which a segment is rewritten.
 * History gives way below a fifth of free space, so most dead bytes are gone before that.
 */
const THRESHOLDS = [
  { free: 0.1, dead: DEAD_PART_LEAST },
  { free: 0.25, dead: 0.1 },
  { free: 0.4, dead: 0.5 },
] as const;

/** The least dead part of a segment that is worth a rewrite, if `freePart` of the node is free. */
export function deadPartMin(freePart: number): number {
  const above = THRESHOLDS.findIndex(({ free }) => free > freePart);
  if (above === 0) return DEAD_PART_LEAST;
  const [low, high] = [THRESHOLDS.at(above === -1 ? -1 : above - 1)!, THRESHOLDS[above]];
  if (high === undefined) return low.dead;
  return low.dead + ((high.dead - low.dead) * (freePart - low.free)) / (high.free - low.free);
}

/** The dead bytes that a full node frees for sure, however they are spread over its segments. */
export function reclaimableBytes(deadBytes: number, liveBytes: number): number {
  return Math.max(0, Math.floor(deadBytes - (liveBytes * DEAD_PART_LEAST) / (1 - DEAD_PART_LEAST)));
}

interface StoreSpace {
  readonly fileBytes: number;
  readonly availableBytes: number;
  readonly diskAvailableBytes?: number;
  readonly lackingBytes?: number;
  readonly reclaimableBytes?: number;
}

export interface ReportedSpace {
  readonly usedBytes: number;
  readonly availableBytes: number;
  readonly diskAvailableBytes: number;
  readonly lackingBytes: number;
}

/** The figures that a node reports: those that it has once compaction has done its work. */
export function spaceAfterCompaction(store: StoreSpace): ReportedSpace {
  const { fileBytes, availableBytes, lackingBytes = 0, reclaimableBytes: freed = 0 } = store;
  const gain = Math.max(0, freed - lackingBytes);
  return {
    usedBytes: fileBytes - freed,
    availableBytes: availableBytes + gain,
    diskAvailableBytes: (store.diskAvailableBytes ?? availableBytes) + gain,
    lackingBytes: Math.max(0, lackingBytes - freed),
  };
}
