import { MIB } from '../../../base/limits.ts';

/** Forms that a node writes, moves or rebuilds at a time. */
export const FORMS_IN_FLIGHT_MAX = 4;
/** Choices of nodes for one form in one round of the rebuild. Each may wait for a silent node. */
export const REBUILD_TRIES_MAX = 4;
/** Forms that a node reads at a time. Each takes up to 8 MiB. */
export const FORM_READS_IN_FLIGHT_MAX = 32;
/**
 * Blocks that were just read from a tier stay in memory, for the readers that come a moment later.
 */
export const RECENT_BLOCKS_BYTES = 32 * MIB;
/** Rows of forms that a node remembers, and heads of forms. A head has up to 2.4 KiB. */
export const KNOWN_FORMS_MAX = 16_384;
export const KNOWN_HEADS_MAX = 4_096;
/** If a fragment is this late, another one is fetched too. */
export const FRAGMENT_HEDGE_MS = 200;
/**
 * While a bucket works on a request, the client hears of progress at this interval, for this long.
 */
export const PROGRESS_INTERVAL_MS = 100;
export const PROGRESS_MS_MAX = 60_000;
/** Least pause between two rounds of a chore, and the pause after one that has left work undone. */
export const ROUND_INTERVAL_MS = 1_000;
export const RETRY_INTERVAL_MS = 5_000;
/** Longest pause between two walks that look for blocks to convert. */
export const CONVERT_INTERVAL_MS_MAX = 600_000;
/** The pause is at least so long for each copy that the last walk has passed over. */
export const CONVERT_PAUSE_MS_PER_COPY = 0.5;
/**
 * The cache takes this part of the capacity by default. It gets nothing new below `CACHE_ROOM_PART`
 * free.
 */
export const CACHE_PART_DEFAULT = 1 / 10;
export const CACHE_ROOM_PART = 1 / 20;
/**
 * The owner of a bucket renews its claim at this interval. An older disk image is then no owner.
 */
export const CLAIM_INTERVAL_MS = 60_000;
/** Lost forms that a node remembers. More do not change what the operator has to do. */
export const LOST_FORMS_MAX = 4_096;
/** Forms that each node looks for at the new address of a bucket. */
export const MOVE_SAMPLES_MAX = 64;
/** The pause between two rounds of a chore, unless --scrub-interval names one. */
export const ROUND_INTERVAL_MS_DEFAULT = 3_600_000;
