import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { mountInfo } from '../../../../mount/local-mounts.ts';
import { mountOf, parseMountInfo } from '../../../../mount/mount-point.ts';
import { BackupError } from '../../../backup/backup-error.ts';
import { ifReadable } from '../../../io/os/if-readable.ts';
import { userStateFolder } from '../../../io/os/state-folder.ts';
import { warn } from '../../../text/terminal-text.ts';

/** The mount points of fstab(5). None without findmnt(8). */
function plannedMountPoints(): string[] {
  const { status, stdout } = spawnSync('findmnt', ['--fstab', '--json', '--output', 'TARGET'], {
    encoding: 'utf8',
  });
  if (status !== 0) return [];
  const { filesystems } = JSON.parse(stdout) as {
    readonly filesystems: readonly { readonly target: string }[];
  };
  return filesystems.map(({ target }) => target).filter((target) => path.isAbsolute(target));
}

export const real = (file: string): string =>
  ifReadable(() => realpathSync(file)) ?? path.join(real(path.dirname(file)), path.basename(file));

/** A mount point of fstab(5) at or above `folder` on which nothing is mounted. */
export function unmountedDiskOf(folder: string, planned = plannedMountPoints()): string | undefined {
  const mounted = new Set(parseMountInfo(mountInfo()).map(({ mountPoint }) => mountPoint));
  const spellings = [path.resolve(folder), real(path.resolve(folder))];
  return planned
    .map((point) => path.resolve(point))
    .find(
      (point) => spellings.some((each) => `${each}/`.startsWith(`${point}/`)) && !mounted.has(real(point)),
    );
}

/** The file that names the mount point of the last backup of this user into `folder`. */
const recordOf = (folder: string): string =>
  path.join(userStateFolder(), 'backup-disks', hash('sha256', path.resolve(folder)));

/** A disk that is mounted by hand or by a desktop is not in fstab(5). Warns if it cannot write. */
export function rememberDisk(folder: string): void {
  const point = mountOf(parseMountInfo(mountInfo()), real(path.resolve(folder)))?.mountPoint ?? '/';
  if (point === '/') {
    ifReadable(() => rmSync(recordOf(folder)));
    return;
  }
  try {
    const record = recordOf(folder);
    mkdirSync(path.dirname(record), { recursive: true, mode: 0o700 });
    writeFileSync(record, point);
  } catch (error) {
    warn(`could not note that this place is on the disk at ${point}: ${(error as Error).message}`);
  }
}

/** Throws BackupError if `folder` belongs on a disk that is not mounted. */
export function checkDisk(folder: string): void {
  const planned = unmountedDiskOf(folder);
  if (planned !== undefined) {
    throw new BackupError(
      `/etc/fstab has a disk at ${planned}, which is not mounted`,
      'mount it, or add --force',
    );
  }
  const last = ifReadable(() => readFileSync(recordOf(folder), 'utf8'));
  if (!last || unmountedDiskOf(folder, [last]) === undefined) return;
  throw new BackupError(
    `the last backup went to a disk at ${last}, which is not mounted`,
    `mount it; if that disk is gone for good, delete ${recordOf(folder)}`,
  );
}
