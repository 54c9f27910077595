/** Pause after a probe. All servers have the same, so that their delays can be compared. */
export const PROBE_INTERVAL_MS = 1_000;
/** A probe that has failed, or that a caller waits for, is repeated after this pause. */
export const PROBE_RETRY_MS = 100;
/** Failed probes in a row that mean a failed disk. */
export const PROBE_FAILURES_MAX = 2;
/** Probes whose median is the delay of a disk. */
export const PROBE_SAMPLES = 5;
/**
 * A probe's wait is counted in these steps. A late step counts double at most: the process stalled.
 */
export const WAIT_STEP_MS = 250;
/**
 * After this long without any finished write, a block node refuses puts. That is harmless, because
 * their senders try another owner. It frees the budgets of all nodes before a program has waited 5
 * s.
 */
export const DISK_SILENT_MS = 2_500;
/** After this long, the disk counts as hung. */
export const DISK_HUNG_MS = 5_000;
/** A disk also counts as hung if no write of a store has ended during so many good probes. */
export const STUCK_PROBES_MAX = 60;
