/** The time slices of all other members together, for which one member waits. */
export const ROUND_MS = 50;
/** A shorter time slice would spend most of its time on the hand-over. */
const SLICE_MS_MIN = 15;
/** The largest factor by which slow hand-overs lengthen a time slice. */
export const SLICE_STRETCH_MAX = 3;
/** Ratio of a time slice to the last hand-over, during which no member works. */
const SLICE_HAND_OVERS = 4;

export function sliceMs(members: number, handOverMs: number): number {
  const shareMs = Math.max(SLICE_MS_MIN, ROUND_MS / Math.max(1, members - 1));
  return Math.floor(Math.min(Math.max(shareMs, SLICE_HAND_OVERS * handOverMs), SLICE_STRETCH_MAX * shareMs));
}
