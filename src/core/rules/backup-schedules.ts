import type { BackupJobRequest } from '../../gen/ringfs/v1/backup_schedules.ts';
import { free, message, optional, type Rule, required, textThat, textUpTo, upTo } from './rule.ts';

/** Each one has a process and a scratch file while it runs. */
export const BACKUP_SCHEDULES_MAX = 16;
export const BACKUP_KEEP_MAX = 100_000;
export const VERIFY_PARTS_MAX = 256;
const TEXT_LENGTH_MAX = 4_096;
const MINUTE_MAX = 24 * 60 - 1;

export const SCHEDULE_DEFAULTS = {
  ...{ path: '/', minute: 2 * 60 + 30 },
  ...{ keepDaily: 14, keepWeekly: 8, keepMonthly: 12, verifyDays: 30 },
};

/** It becomes an argument or a variable of a process. */
const text = textThat(
  (each) => each.length <= TEXT_LENGTH_MAX && !each.includes('\0'),
  'a short text without NUL',
);
const count = upTo(BACKUP_KEEP_MAX);

export const backupJobRequest: Rule<BackupJobRequest> = message({
  schedule: required(
    message({
      plan: required(
        message({
          ...{ place: text, path: text, minute: upTo(MINUTE_MAX), zone: textUpTo(TEXT_LENGTH_MAX) },
          ...{ keepDaily: count, keepWeekly: count, keepMonthly: count, verifyDays: upTo(VERIFY_PARTS_MAX) },
        }),
      ),
      bucket: optional(
        message({
          ...{ endpoint: text, region: text, accessKeyId: text, secretAccessKey: text },
          ...{ storageClass: text, sse: text, sseKmsKeyId: text },
        }),
      ),
      password: text,
    }),
  ),
  beganMs: free,
});
