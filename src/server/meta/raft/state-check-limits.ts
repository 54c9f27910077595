import {
  STATE_AUDIT_INTERVAL_MS,
  STATE_AUDIT_PAUSE_MS,
  STATE_CHECK_INTERVAL_MS,
  STATE_CHECK_WAIT_MS,
} from '../limits.ts';

/**
 * Intervals and pauses of the comparison of replicas, and of the audit of the rows on disk. In
 * milliseconds.
 */
export interface StateCheckLimits {
  readonly intervalMs: number;
  readonly waitMs: number;
  readonly auditIntervalMs: number;
  readonly auditPauseMs: number;
  /** Default: STATE_AUDIT_PAGE_ROWS. */
  readonly auditPageRows?: number;
}

export const STATE_CHECK_LIMITS: StateCheckLimits = {
  intervalMs: STATE_CHECK_INTERVAL_MS,
  waitMs: STATE_CHECK_WAIT_MS,
  auditIntervalMs: STATE_AUDIT_INTERVAL_MS,
  auditPauseMs: STATE_AUDIT_PAUSE_MS,
};
