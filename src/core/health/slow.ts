/** When one delay stands out from those of its peers. Clients and the leader use the same rule. */

export interface SlowRule {
  /** A shorter delay is never slow. */
  readonly floorMs: number;
  /** A slow delay is at least this many times the typical one. */
  readonly ratio: number;
}

export const SLOW_FLOOR_MS = 20;
/** For the time of 256 KiB of blocks. Going around a node costs little, so this rule is eager. */
const TRANSFER_RULE: SlowRule = { floorMs: SLOW_FLOOR_MS, ratio: 5 };

/**
 * The upper median. A delay thus stands out only from a majority of its peers, and two slow servers
 * of three are load. Undefined without values.
 */
export function typicalOf(values: readonly number[]): number | undefined {
  return [...values].sort((a, b) => a - b)[values.length >> 1];
}

/** A function that gives `typicalOf` all `values` but one. It sorts once, for large rings. */
export function typicalWithout(values: readonly number[]): (own: number) => number | undefined {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = (sorted.length - 1) >> 1;
  return (own) => (own > (sorted[middle] ?? own) ? sorted[middle] : sorted[middle + 1]);
}

/** `wasSlow` halves both bounds, so that a delay near them does not flap. */
export function standsOut(
  delayMs: number,
  typicalMs: number | undefined,
  wasSlow: boolean,
  { floorMs, ratio }: SlowRule,
): boolean {
  return typicalMs !== undefined && delayMs * (wasSlow ? 2 : 1) >= Math.max(floorMs, ratio * typicalMs);
}

/** Whether a peer is slow beside the other peers of one sender. */
export function isSlowBeside(delayMs: number, othersMs: readonly number[], wasSlow: boolean): boolean {
  return standsOut(delayMs, typicalOf(othersMs), wasSlow, TRANSFER_RULE);
}
