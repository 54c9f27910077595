import path from 'node:path';
import { unseal } from '../../../mount/guard/seal.ts';
import {
  findMount,
  isRingfs,
  type MountEntry,
  otherMountsOf,
  resolveMount,
  umountPath,
} from '../../../mount/mount-point.ts';
import { CliError } from '../../text/cli-error.ts';
import { linkToMount, type MountLink, notStored, storeAndUnmount } from './mount-link.ts';
import { stopMountUnit, stopService } from './mount-units.ts';
import { ownMountUnit, ownService } from './systemd.ts';

/** Unmounts what the mount process of a stopped cluster has left behind. */
export async function unmountStale(dir: string): Promise<void> {
  const mounted = await resolveMount(dir);
  if (mounted !== undefined && isRingfs(mounted)) await umountPath(dir, { lazy: true });
}

export interface UmountFlags {
  readonly lazy?: boolean;
  readonly force?: boolean;
  readonly json?: boolean;
}

/** Unmounts a RingFS. Succeeds only if all its data is stored. Throws CliError, MountError. */
export async function unmount(dir: string, flags: UmountFlags): Promise<void> {
  const absolute = path.resolve(dir);
  const mounted = await resolveMount(absolute);
  if (mounted !== undefined && !isRingfs(mounted)) {
    throw new CliError(`${dir} is a mount of type ${mounted.fsType}, not a RingFS`, `use: umount ${dir}`);
  }
  if (mounted !== undefined || process.platform !== 'linux') {
    await unmountRingfs(mounted?.mountPoint ?? absolute, mounted, flags);
    // A service also stops after its directory was unmounted by hand.
  } else if (ownService() === undefined && !(await unseal(absolute))) {
    throw new CliError(`${dir} is not mounted`, 'see: findmnt -t fuse.ringfs,fuseblk.ringfs');
  }
}

async function unmountRingfs(
  directory: string,
  mounted: MountEntry | undefined,
  { lazy = false, force = false }: UmountFlags,
): Promise<void> {
  const isLast = mounted === undefined || (await otherMountsOf(mounted)).length === 0;
  const unit = ownService() ?? ownMountUnit();
  const link = await linkToMount(directory);
  try {
    // umount -f would end the other mount points too. Their process keeps the data.
    if (force) await (isLast ? giveUpAndUnmount(link, directory) : umountPath(directory, { lazy: true }));
    else if (unit !== undefined && mounted !== undefined) {
      await (unit.endsWith('.mount') ? stopMountUnit : stopService)(unit, { mounted, link, lazy, isLast });
    } else {
      await storeAndUnmount(link, directory, {
        lazy,
        isLast,
        unmount: () => umountPath(directory, { lazy }),
      });
    }
  } finally {
    link.close();
  }
}

async function giveUpAndUnmount(link: MountLink, directory: string): Promise<void> {
  const report = await link.ask('give-up');
  try {
    await umountPath(directory, { force: true });
  } catch (error) {
    // The process unmounts too.
    if ((await findMount(directory)) !== undefined) throw error;
  }
  if (report.state !== 'stored') throw notStored(report, directory);
}
