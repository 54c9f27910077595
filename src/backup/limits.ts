import { KIB, MIB } from '../base/limits.ts';

/** Blocks are joined to objects of this size, because a store takes its time for each object. */
export const BUNDLE_BYTES = 16 * MIB;
export const BUNDLE_BLOCKS_MAX = 8_192;
export const BUNDLES_IN_FLIGHT_MAX = 4;
/** Blocks that are read from the cluster, or restored to it, at a time. */
export const BLOCKS_IN_FLIGHT_MAX = 16;
/** To read so many bytes between two small blocks costs less than a second request. */
export const GAP_BYTES_MAX = 64 * KIB;
/** Manifests or indexes that are read at a time. An index has up to 4 MiB. */
export const NAMED_IN_FLIGHT_MAX = 8;
/** A nightly run probes about so many bundles, apart from those that the listing lacks. */
export const PROBES_MAX = 2_048;
/** A run without changes reads only so many indexes, and probes bundles that these list. */
export const SAMPLED_INDEXES = 4;
/** A report names so many damaged bundles or files, and counts the others. */
export const DAMAGE_LISTED_MAX = 10_000;
/** A killed backup sends again what it has stored in this time. */
export const INDEX_INTERVAL_MS = 30_000;
/** With it, an index is smaller than the largest block. */
export const INDEX_BLOCKS_MAX = 32_768;
/** With more names of indexes, a manifest or a proof would be larger than the largest block. */
export const INDEXES_NAMED_MAX = 50_000;
/** A page ends at this size. With one more item, it is still smaller than the largest block. */
export const PAGE_BYTES = 1 * MIB;
/** The extents and attributes of a file stay in its entry up to this size. */
export const ENTRY_BYTES_MAX = 64 * KIB;
/** A prune copies the live blocks out of a bundle if they are less than this part of it. */
export const LIVE_PART_MIN = 3 / 4;
/** A restore commits after so many bytes, long before the cluster would collect their blocks. */
export const UNCOMMITTED_BYTES_MAX = 128 * MIB;
export const LOCK_RENEWAL_MS = 60_000;
/** Others ignore a lock of this age. Its holder gives up at half of it, because clocks differ. */
export const LOCK_AGE_MS_MAX = 1_800_000;
