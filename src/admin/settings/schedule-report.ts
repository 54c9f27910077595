import { dueMs } from '../../core/backups/rounds.ts';
import type { BackupPlan, BackupShown } from '../../gen/ringfs/v1/backup_schedules.ts';
import { numbered } from '../../text/output.ts';
import { timeOfDayText } from '../../text/time-of-day.ts';
import { failuresText } from '../health/backup-report.ts';

/** What `ringfs backup schedules` and the web page say of a schedule. Times are Unix times. */
export interface ScheduleReport {
  readonly place: string;
  readonly endpoint: string | null;
  readonly hasPassword: boolean;
  readonly plan: string;
  /** The start of the last run that has made a backup. */
  readonly last: { readonly beganMs: number; readonly server: string } | null;
  /** Of the last run. */
  readonly failure: { readonly what: string; readonly advice: string } | null;
  readonly running: { readonly beganMs: number; readonly server: string } | null;
  /** Null while a run is under way, and while a restored cluster waits for its take-over. */
  readonly nextMs: number | null;
}

export function planText(plan: BackupPlan): string {
  const { keepDaily, keepWeekly, keepMonthly, verifyDays } = plan;
  const kept = [numbered(keepDaily, 'day'), numbered(keepWeekly, 'week'), numbered(keepMonthly, 'month')];
  const verified =
    verifyDays === 0 ? 'verifies nothing' : `verifies all within ${numbered(verifyDays, 'day')}`;
  return `${plan.path} each day at ${timeOfDayText(plan)}; keeps ${kept.join(', ')}; ${verified}`;
}

export function scheduleReport(shown: BackupShown, isHeld: boolean, nowMs: number): ScheduleReport {
  const [plan, record] = [shown.plan!, shown.record!];
  const { madeMs, madeBy, attempt, failures } = record;
  return {
    place: plan.place,
    endpoint: shown.endpoint || null,
    hasPassword: shown.hasPassword,
    plan: planText(plan),
    last: madeMs === 0 ? null : { beganMs: madeMs, server: madeBy },
    failure: failures[0] === undefined ? null : { what: failuresText(failures), advice: failures[0].advice },
    running: attempt ?? null,
    nextMs: isHeld || attempt !== undefined ? null : dueMs(record, plan, nowMs),
  };
}
