import { KIB } from '../../base/limits.ts';

/** The active tier, and those that are being drained. */
export const TIERS_MAX = 8;
export const CODE_DATA_MAX = 32;
export const CODE_PARITY_MAX = 8;
export const FORM_NONCE_BYTES = 8;
/** Forms in one request or command. With the longest code and names, that is below 1 MiB. */
export const FORMS_PER_REQUEST_MAX = 64;
/** Blocks or objects that one request asks about. */
export const FORM_QUESTIONS_MAX = 512;
/** Smaller blocks keep their copies. A request to a bucket costs more than they take in weeks. */
export const COLD_BLOCK_BYTES_MIN = 128 * KIB;
/** The age of a block is known to this part of the age of the tier. */
export const TIER_TIMES_PER_AGE = 16;
