import { MIB } from '../../base/limits.ts';

/** Blocks that fsck checks at a time, and their bytes if it reads them. */
export const FSCK_PAGE_BLOCKS = 4096;
export const FSCK_PAGE_BYTES = 512 * MIB;
/** Pages that are checked at a time, in a large ring. */
export const FSCK_LANES_MAX = 256;
/** Bytes that a node reads for one call. A slow disk takes a second or two. */
export const FSCK_CALL_BYTES_MAX = 64 * MIB;
/** To heal one block, a node may have to ask all others. */
export const FSCK_CALL_TIMEOUT_MS = 120_000;
export const FSCK_LOOKUP_TIMEOUT_MS = 10_000;
/** Calls about the forms of blocks that are under way at a time. */
export const FSCK_FORM_CALLS_MAX = 4;
