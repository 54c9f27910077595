import { spawnSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import path from 'node:path';
import { parseMountInfo } from '../../../../mount/mount-point.ts';
import { ifReadable } from '../../../io/os/if-readable.ts';
import { mountInfo } from '../../local-mounts.ts';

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

const real = (file: string): string =>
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
