import { closeSync, openSync } from 'node:fs';
import type { Logger } from '../../src/ports/logger.ts';
import { mountKernel } from '../devfuse/kernel-mount.ts';
import { MAX_WRITE_BYTES } from '../devfuse/limits.ts';
import { mountAsUser } from '../devfuse/user-mount.ts';
import type { MountFlags } from '../front-end.ts';
import { setMountFlags } from '../mount-flags.ts';
import {
  abortMount,
  checkMayUnmount,
  checkMountPoint,
  findDeadMount,
  isStuck,
  type MountEntry,
  resolveMount,
  resolveRingfs,
  umountHelperOptions,
} from '../mount-point.ts';
import { isServed } from '../serving-process.ts';
import { ownUid } from '../user-folder.ts';
import { replaceAsRoot } from './replace-as-root.ts';
import { replaceAsUser } from './replace-as-user.ts';
import { unsealAfter } from './seal.ts';
import type { Attach } from './stage.ts';

/**
 * The bare directory is the local directory beneath a mount. A program that writes there by path
 * gets no error, but its files never reach the cluster. So only an unmount on purpose uncovers it:
 * a dead mount stays until the next mount takes its place. See docs/internals/mount-points.md.
 */

/** Throws MountError unless `mountOn` accepts the path. Returns true if it has a dead mount. */
export async function checkMountable(path: string): Promise<boolean> {
  const dead = await findDeadMount(path);
  if (dead === undefined) await checkMountPoint(path);
  else {
    checkMayUnmount(dead);
    // A process that cannot end keeps its ports, and makes programs wait.
    if (await isStuck(dead)) await abortMount(dead);
  }
  return dead !== undefined;
}

/**
 * Mounts on an empty directory, or in place of a dead RingFS. That one stays if `attach` fails.
 * Returns the mount point without symbolic links. Throws MountError.
 */
export async function mountOn(
  path: string,
  flags: MountFlags,
  attach: Attach,
  logger?: Logger,
): Promise<string> {
  const dead = await findDeadMount(path);
  if (dead === undefined) {
    const directory = await checkMountPoint(path);
    await unsealAfter(directory, () => attach(directory));
    return directory;
  }
  await replace(dead, attach, logger);
  // mount(8) has recorded the helper for the stage.
  if (ownUid() === 0 && umountHelperOptions().length > 0) await setMountFlags(dead.mountPoint, flags);
  return dead.mountPoint;
}

/**
 * Makes every call at `path` fail with ENOTCONN until the next mount or unmount. A living RingFS
 * there is detached, as by a lazy unmount. Throws MountError.
 */
export async function holdMountPoint(path: string, logger?: Logger): Promise<void> {
  const mounted = await resolveMount(path);
  // A living mount is not asked, because its answer may wait for the servers.
  const lives = mounted !== undefined && (await isServed(mounted.device));
  if (!lives && (await findDeadMount(path)) !== undefined) return;
  await mountPlaceholder(path, logger);
}

/** Like `holdMountPoint`, but it also takes the place of a dead mount or another placeholder. */
export async function mountPlaceholder(path: string, logger?: Logger): Promise<void> {
  const mounted = await resolveRingfs(path);
  if (mounted !== undefined) await replace(mounted, attachPlaceholder, logger);
  else await mountOn(path, {}, attachPlaceholder);
}

function replace(old: MountEntry, attach: Attach, logger: Logger | undefined): Promise<void> {
  return ownUid() === 0 ? replaceAsRoot(old, attach) : replaceAsUser(old.mountPoint, attach, logger);
}

/** A placeholder is a mount that is dead from its start. */
async function attachPlaceholder(directory: string): Promise<void> {
  const options = { fsName: 'ringfs', allowOther: ownUid() === 0, maxReadBytes: MAX_WRITE_BYTES };
  if (ownUid() !== 0) {
    closeSync((await mountAsUser(directory, options)).fd);
    return;
  }
  const fd = openSync('/dev/fuse', 'r+');
  try {
    await mountKernel(fd, directory, options);
  } finally {
    closeSync(fd);
  }
}
