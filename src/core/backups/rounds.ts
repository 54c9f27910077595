/** When a scheduled backup is due, and which server makes it. All times are Unix times. */

import { DAY, HOUR, MINUTE } from '../../base/duration.ts';
import { instantOn, lastDayAt, type TimeOfDay } from '../../base/time-of-day.ts';
import type { BackupFailure, BackupRecord } from '../../gen/ringfs/v1/backup_schedules.ts';

/** The pause after a failed round. It doubles with each further one. */
const RETRY_MS_MIN = 10 * MINUTE * 1_000;
const RETRY_MS_MAX = 6 * HOUR * 1_000;
/** A time that lies further ahead came from a wrong clock, and must not hold the backups up. */
const AHEAD_MS_MAX = HOUR * 1_000;
/** A daily backup that has missed a whole day. */
const OVERDUE_MS = 2 * DAY * 1_000;

export const newRecord = (place: string): BackupRecord => ({
  ...{ place, madeMs: 0, madeBy: '', isWanted: false },
  ...{ tried: [], failures: [], failedMs: 0, failedRounds: 0 },
});

/** When the next round begins. A missed one is made up for at once. */
export function dueMs(record: BackupRecord, at: TimeOfDay, nowMs: number): number {
  const { madeMs, failedMs, failedRounds } = record;
  const lastMs = failedRounds > 0 ? failedMs : madeMs;
  if (record.isWanted || record.tried.length > 0 || lastMs === 0 || lastMs > nowMs + AHEAD_MS_MAX) {
    return nowMs;
  }
  const nextMs = instantOn(lastDayAt(lastMs, at) + 1, at);
  if (failedRounds === 0) return nextMs;
  return Math.min(nextMs, failedMs + Math.min(RETRY_MS_MAX, RETRY_MS_MIN * 2 ** (failedRounds - 1)));
}

/** Begins the next attempt of a round, or ends the round if all `servers` have failed. */
export function withNextAttempt(
  record: BackupRecord,
  servers: readonly string[],
  nowMs: number,
): BackupRecord {
  const left = servers.filter((id) => !record.tried.some(({ server }) => server === id));
  const server = left.find((id) => id === record.madeBy) ?? left[0];
  if (server === undefined) return failed(record, record.tried, nowMs);
  return { ...record, isWanted: false, attempt: { server, beganMs: nowMs } };
}

/** Ends the attempt under way. */
export function withOutcome(
  { attempt, ...record }: BackupRecord,
  { hasMade, failure }: { readonly hasMade: boolean; readonly failure?: BackupFailure | undefined },
  nowMs: number,
): BackupRecord {
  if (!hasMade) return { ...record, tried: [...record.tried, failure!] };
  const made = { ...record, madeMs: attempt!.beganMs, madeBy: attempt!.server };
  // Another server would fail in the same prune, or find the same damage.
  if (failure !== undefined) return failed(made, [failure], nowMs);
  return { ...made, tried: [], failures: [], failedMs: 0, failedRounds: 0 };
}

const failed = (record: BackupRecord, failures: BackupFailure[], failedMs: number): BackupRecord => ({
  ...record,
  ...{ tried: [], failures, failedMs, failedRounds: record.failedRounds + 1 },
});

/** The age of the last backup, or of the first attempt, if that is too much for a daily one. */
export function overdueMs({ madeMs, attempt }: BackupRecord, nowMs: number): number | undefined {
  const ageMs = nowMs - (madeMs || (attempt?.beganMs ?? nowMs));
  return ageMs > OVERDUE_MS ? ageMs : undefined;
}
