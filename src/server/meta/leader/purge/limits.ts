import { ORPHAN_RETRY_MS_MAX } from '../../limits.ts';

/** A wait for the reaper ends when it has deleted none of the orphans for this long. */
export const ORPHAN_SILENCE_MS: number = ORPHAN_RETRY_MS_MAX + 2_000;
export const ORPHAN_POLL_MS = 100;
/** Names of each kind in the plan of a purge. */
export const PLAN_NAMES_MAX = 10;
/** Copies that a plan names. A second purge cannot find them, so it names more of these. */
export const SHARERS_MAX = 100;
/** Extents in packs that the leader keeps in memory. With more, it reads the chunks again. */
export const PACK_EXTENTS_MAX = 250_000;
/** Chunks in one MovePack. A row has up to 64 KiB of inline content. */
export const MOVED_CHUNKS_MAX = 64;
/** A step of an erasure is repeated this often, while other changes undo a part of it. */
export const ERASE_ROUNDS_MAX = 3;
/** Plans and purges of owners that run at once. Each user of each client has one at most. */
export const OWN_PURGES_MAX = 4;
/** Time between the starts of any two of them. Each makes all mounts send their changes. */
export const OWN_PURGE_GAP_MS = 250;
/** The work for an owner pauses after this time, and for as long. */
export const OWN_PURGE_TURN_MS = 10;
