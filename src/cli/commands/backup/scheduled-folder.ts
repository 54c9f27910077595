import { ringfsMountOf } from '../../../../mount/local-mounts.ts';
import { BackupError } from '../../../backup/backup-error.ts';
import { hiddenFolderOf } from '../../../setup/layout.ts';
import { real } from './unmounted-disk.ts';

/** Throws BackupError for a folder whose backups would protect nothing. */
export function checkScheduledFolder(folder: string, mounts?: string): void {
  const mount = ringfsMountOf(real(folder), mounts);
  if (mount === undefined) return;
  throw new BackupError(
    `it lies on the RingFS mount ${mount.mountPoint}, so each backup would save the earlier ones too`,
    'name a directory on another disk, or a bucket',
  );
}

/** Why a server may not find a folder that this command has just used. */
export function hiddenAdvice(folder: string): string | undefined {
  const top = hiddenFolderOf(real(folder));
  return top && `a server under systemd does not see ${top}; name a directory such as /backup/ringfs`;
}
