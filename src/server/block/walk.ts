import type { BlockId } from '../../base/ids.ts';

/** With it, walks over all blocks take at most about a tenth of the time. */
const PAUSE_PER_WALK = 10;

/**
 * The pause after a walk. `comparingMs` leaves out the time of copies and drops, because the next
 * walk will not make these again.
 */
export const pauseAfterWalkMs = (comparingMs: number, pauseMsMin: number): number =>
  Math.max(pauseMsMin, PAUSE_PER_WALK * comparingMs);

/** Place of an identifier among all identifiers, 0 to 1. */
export function fractionOf(id: BlockId): number {
  return Number.parseInt(id.slice(0, 12), 16) / 2 ** 48;
}
