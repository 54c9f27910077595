/** The time slices of all other members together, for which one member waits. */
export const ROUND_MS = 50;
/** A shorter time slice would spend most of its time on the hand-over. */
const SLICE_MS_MIN = 15;
/** The largest factor by which slow hand-overs lengthen a time slice. */
export const SLICE_STRETCH_MAX = 3;
/** Ratio of a time slice to the last hand-over, during which no member works. */
const SLICE_HAND_OVERS = 4;

const shareMs = (members: number): number => Math.max(SLICE_MS_MIN, ROUND_MS / Math.max(1, members - 1));

/** The slice of a holder that syncs each file. A shorter one would bring only a few files. */
export const longestSliceMs = (members: number): number => Math.floor(SLICE_STRETCH_MAX * shareMs(members));

export const sliceMs = (members: number, handOverMs: number): number =>
  Math.min(Math.floor(Math.max(shareMs(members), SLICE_HAND_OVERS * handOverMs)), longestSliceMs(members));

/** The expected ratio of a hand-over to the longest slice. Few members have long slices. */
export const handOverPart = (members: number): number => SLICE_MS_MIN / shareMs(members) / SLICE_HAND_OVERS;
