import { KIB } from './limits.ts';

/** Content is searched for zeros in cells of this size. The index of a sync depends on it. */
export const ZERO_CELL_BYTES = 64 * KIB;

/** Never written. */
export const ZERO_CELL: Uint8Array = new Uint8Array(ZERO_CELL_BYTES);

export function isZeros(data: Uint8Array): boolean {
  const view = new DataView(data.buffer, data.byteOffset, data.length);
  let at = 0;
  for (; at + 4 <= data.length; at += 4) if (view.getInt32(at, true) !== 0) return false;
  for (; at < data.length; at++) if (data[at] !== 0) return false;
  return true;
}
