import { KIB } from '../../base/limits.ts';

export const HEALTH_TICK_MS = 250;
/** Checks and steps of the model have this interval, and that of a tick while something is late. */
export const HEALTH_INTERVAL_MS = 1_000;
/** More than a jumbo frame. */
export const FULL_FRAME_BYTES = 9 * KIB;
/** A report is used for this long. */
export const REPORT_AGE_MS_MAX = 5_000;
export const CLIENT_REPORT_AGE_MS_MAX = 10_000;
/** More witnesses would tell nothing new, and each costs time in every step. */
export const CLIENT_WITNESSES_MAX = 256;
