import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { type ClusterFlags, clientOf } from '../../../admin/discovery/find-servers.ts';
import { BACKUPS } from '../../../admin/settings/backup-schedules.ts';
import { processWrap } from '../../../admin/settings/process-wrap.ts';
import { rowsAtLeader, SettingStore } from '../../../admin/settings/setting-store.ts';
import type { BackupRecords, BackupSchedules } from '../../../gen/ringfs/v1/backup_schedules.ts';
import { isBucketUrl } from '../../../text/bucket-url.ts';
import { parseLocalPath } from '../../../text/local-path.ts';
import { printable, warn } from '../../../text/terminal-text.ts';

/** Its time limit begins with this call. Throws CliError. */
export const schedulesOf = (flags: ClusterFlags): SettingStore<BackupSchedules, BackupRecords> =>
  new SettingStore(BACKUPS, rowsAtLeader(clientOf(flags)), processWrap());

/** The one spelling that names the schedule of a place. */
export const placeNameOf = (typed: string): string =>
  isBucketUrl(typed) ? typed.replace(/^s3/i, 's3').replace(/\/+$/, '') : path.resolve(parseLocalPath(typed));

/** Needs root. It warns of a failure. */
export function giveToServer(
  place: string,
  { uid, gid }: Readonly<Record<'uid' | 'gid', number | undefined>>,
): void {
  const { status, stderr } = spawnSync('chown', ['-R', `${uid}:${gid}`, '--', `${place}/`], {
    encoding: 'utf8',
  });
  if (status !== 0) {
    warn(printable(`could not give ${place} to the user of the server: ${stderr?.split('\n')[0]}`));
  }
}
