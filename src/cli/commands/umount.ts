import path from 'node:path';
import { findMount, isRingfs, otherMountsOf, resolveMount, umountPath } from '../../../mount/mount-point.ts';
import { linkToMount, type MountLink, notStored } from '../../daemon/mount/mount-link.ts';
import { CliError } from '../../text/cli-error.ts';

/**
 * Unmounts a RingFS that a crashed process has left behind, so that the directory can be used
 * again.
 */
export async function unmountStale(dir: string): Promise<void> {
  const mounted = await findMount(dir);
  if (mounted !== undefined && isRingfs(mounted)) await umountPath(dir, { lazy: true });
}

interface UmountFlags {
  readonly lazy?: boolean;
  readonly force?: boolean;
  readonly json?: boolean;
}

/** Unmounts a RingFS. Succeeds only if all its data is stored. Throws CliError, MountError. */
export async function runUmount(dir: string, flags: UmountFlags): Promise<void> {
  const absolute = path.resolve(dir);
  const mounted = await resolveMount(absolute);
  if (process.platform === 'linux') {
    if (mounted === undefined) {
      throw new CliError(`${dir} is not mounted`, 'see: findmnt -t fuse.ringfs,fuseblk.ringfs');
    }
    if (!isRingfs(mounted)) {
      throw new CliError(`${dir} is a mount of type ${mounted.fsType}, not a RingFS`, `use: umount ${dir}`);
    }
  }
  const directory = mounted?.mountPoint ?? absolute;
  const others = mounted === undefined ? [] : await otherMountsOf(mounted);
  const link = await linkToMount(directory);
  try {
    if (flags.force !== true) {
      await storeAndUnmount(link, directory, flags.lazy === true, others.length === 0);
    }
    // umount -f would end the other mount points too. Their process keeps the data.
    else if (others.length > 0) await umountPath(directory, { lazy: true });
    else await giveUpAndUnmount(link, directory);
  } finally {
    link.close();
  }
  process.stdout.write(
    flags.json === true ? `${JSON.stringify({ unmounted: absolute })}\n` : `unmounted ${absolute}\n`,
  );
}

/** `isLast`: the file system has no other mount point, so its process ends. */
async function storeAndUnmount(
  link: MountLink,
  directory: string,
  lazy: boolean,
  isLast: boolean,
): Promise<void> {
  const before = lazy ? undefined : await link.ask(isLast ? 'leave' : 'store');
  if (before?.state === 'pending' && before.leaves !== true) {
    throw new CliError(
      `${directory} stays mounted, because its data cannot be stored: ${before.reason}`,
      `check the cluster with ringfs status and try again, or give up unsent writes with: ringfs umount --force ${directory}`,
    );
  }
  await umountPath(directory, { lazy });
  // Programs may have written since the first request.
  const after = await link.ask('store');
  if (after.state === 'pending') {
    const giveUp =
      after.pid === undefined ? '' : `; to end it and keep only closed files: kill -INT ${after.pid}`;
    throw new CliError(
      `${directory} is unmounted, but its data is not stored yet: ${after.reason}`,
      `its process goes on trying, so do not turn off this machine${giveUp}`,
    );
  }
  if (after.state !== 'stored') throw notStored(after, directory);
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
