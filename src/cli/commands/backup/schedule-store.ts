import path from 'node:path';
import { type ClusterFlags, clientOf } from '../../../admin/discovery/find-servers.ts';
import { BACKUPS } from '../../../admin/settings/backup-schedules.ts';
import { processWrap } from '../../../admin/settings/process-wrap.ts';
import { rowsAtLeader, SettingStore } from '../../../admin/settings/setting-store.ts';
import type { BackupPlan, BackupRecords, BackupSchedules } from '../../../gen/ringfs/v1/backup_schedules.ts';
import { isBucketUrl } from '../../../text/bucket-url.ts';
import { CliError } from '../../../text/cli-error.ts';
import { parseLocalPath } from '../../../text/local-path.ts';
import { numbered } from '../../../text/output.ts';
import { timeOfDayText } from '../../../text/time-of-day.ts';

/** Its time limit begins with this call. Throws CliError. */
export function schedulesOf(flags: ClusterFlags): SettingStore<BackupSchedules, BackupRecords> {
  const wrap = processWrap();
  if (wrap !== undefined) return new SettingStore(BACKUPS, rowsAtLeader(clientOf(flags)), wrap);
  throw new CliError(
    'scheduled backups need the key of the cluster, which protects their passwords',
    'run this as root on a server; without that key, use: ringfs backup create --every',
  );
}

/** The one spelling that names the schedule of a place. */
export const placeNameOf = (typed: string): string =>
  isBucketUrl(typed) ? typed.replace(/^s3/i, 's3').replace(/\/+$/, '') : path.resolve(parseLocalPath(typed));

export function planText(plan: BackupPlan): string {
  const { keepDaily, keepWeekly, keepMonthly, verifyDays } = plan;
  const kept = [numbered(keepDaily, 'day'), numbered(keepWeekly, 'week'), numbered(keepMonthly, 'month')];
  const verified =
    verifyDays === 0 ? 'verifies nothing' : `verifies all within ${numbered(verifyDays, 'day')}`;
  return `${plan.path} each day at ${timeOfDayText(plan)}; keeps ${kept.join(', ')}; ${verified}`;
}
