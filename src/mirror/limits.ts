/** Work that is under way at a time. It hides the round trips between the sites. */
export const DIRECTORIES_IN_FLIGHT_MAX = 32;
export const FILES_IN_FLIGHT_MAX = 512;
/** With blocks of 4 MiB and 100 ms between the sites, this allows 320 MiB/s. */
export const BLOCKS_IN_FLIGHT_MAX = 8;

/** So that the blocks of one operation are stored in a short time. */
export const EXTENTS_PER_OP = 16;
/** Blocks that a verification remembers. The files of a pack are near each other in a tree. */
export const CHECKED_BLOCKS_MAX = 65_536;

/** A step that has met another process, or a new leader, is tried so often. */
export const STEP_TRIES_MAX = 5;
/** A source that has sent a delta within this time and one period is probably alive. */
export const SOURCE_ALIVE_MS = 10_000;
/** Each takes up to 2 s. The leader must not have revoked a delegation by the last one. */
export const FREEZE_TRIES_MAX = 4;
