import { KIB } from '../base/limits.ts';

/** Content is searched for zeros in cells of this size. The index of a sync depends on it. */
export const ZERO_CELL_BYTES = 64 * KIB;

/** Never written. */
export const ZERO_CELL: Uint8Array = new Uint8Array(ZERO_CELL_BYTES);

export function isZeros(data: Uint8Array): boolean {
  for (let at = 0; at < data.length; at += ZERO_CELL_BYTES) {
    const cell = data.subarray(at, at + ZERO_CELL_BYTES);
    if (cell[0] !== 0 || Buffer.compare(cell, ZERO_CELL.subarray(0, cell.length)) !== 0) return false;
  }
  return true;
}
