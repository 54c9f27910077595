/** The commands with which a server makes a scheduled backup. Secrets are only in variables. */

import { lastDayAt } from '../../base/time-of-day.ts';
import type { BackupSchedule } from '../../gen/ringfs/v1/backup_schedules.ts';
import { BACKUP_PASSWORD_VARIABLE } from '../../text/settings.ts';

export interface BackupCommand {
  readonly args: readonly string[];
  /** These replace variables of the server. Undefined removes one. */
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** Leaves out those that are empty or 0. */
const optionsOf = (values: Readonly<Record<string, string | number | undefined>>): string[] =>
  Object.entries(values).flatMap(([name, value]) => (value ? `--${name}=${value}` : []));

function commandOf(
  name: string,
  { plan, bucket, password }: BackupSchedule,
  options: readonly string[],
): BackupCommand {
  const { endpoint, region, storageClass, sse, sseKmsKeyId, accessKeyId, secretAccessKey } = bucket ?? {};
  const ofBucket = optionsOf({
    endpoint,
    region,
    'storage-class': storageClass,
    sse,
    'sse-kms-key-id': sseKmsKeyId,
  });
  return {
    args: ['backup', name, '--scheduled', ...options, ...ofBucket, '--', plan!.place],
    env: {
      [BACKUP_PASSWORD_VARIABLE]: password || undefined,
      // The server may have these for the bucket of a tier.
      AWS_ENDPOINT_URL: undefined,
      AWS_ENDPOINT_URL_S3: undefined,
      ...(accessKeyId && {
        AWS_ACCESS_KEY_ID: accessKeyId,
        AWS_SECRET_ACCESS_KEY: secretAccessKey,
        AWS_SESSION_TOKEN: undefined,
        AWS_PROFILE: undefined,
      }),
    },
  };
}

/** `servers` are the addresses of the cluster. With `isCheck`, it changes nothing. */
export function createCommand(schedule: BackupSchedule, servers: string, isCheck: boolean): BackupCommand {
  const { path, zone, keepDaily, keepWeekly, keepMonthly } = schedule.plan!;
  const rotation = { 'keep-daily': keepDaily, 'keep-weekly': keepWeekly, 'keep-monthly': keepMonthly, zone };
  const ofCheck = isCheck ? ['--dry-run', '--retry-for=0'] : [];
  return commandOf('create', schedule, [
    '--existing',
    ...optionsOf({ servers, path, ...rotation }),
    ...ofCheck,
  ]);
}

/** Reads the part of the place that belongs to the day of `beganMs`. */
export function verifyCommand(schedule: BackupSchedule, beganMs: number): BackupCommand | undefined {
  const plan = schedule.plan!;
  if (plan.verifyDays === 0) return undefined;
  const part = 1 + (lastDayAt(beganMs, plan) % plan.verifyDays);
  return commandOf('verify', schedule, [`--part=${part}/${plan.verifyDays}`]);
}
