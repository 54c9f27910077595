import { userMountTools } from '../../../mount/devfuse/user-mount.ts';
import { loadFuseNative } from '../../../mount/fuse-native/binding.ts';
import { checkFuseDevice, MountError } from '../../../mount/mount-point.ts';
import { findFusermount } from '../../../mount/system-programs.ts';
import { ownUid } from '../../../mount/user-folder.ts';
import type { DriverChoice } from '../../text/values.ts';

export type Driver = Exclude<DriverChoice, 'auto'>;

export interface ChosenDriver {
  readonly driver: Driver;
  /** Why `auto` is not devfuse on Linux, as `cause; advice`. */
  readonly fallback?: string;
}

/** Throws MountError if this user cannot mount with the driver on this machine. */
export async function chooseDriver(wanted: DriverChoice): Promise<ChosenDriver> {
  const isLinux = process.platform === 'linux';
  if (isLinux || wanted === 'devfuse') await checkFuseDevice();
  if (wanted === 'fuse-native' || !isLinux) {
    await checkFuseNative();
    return { driver: 'fuse-native' };
  }
  try {
    if (ownUid() !== 0) await userMountTools();
    return { driver: 'devfuse' };
  } catch (error) {
    if (wanted === 'devfuse' || !(error instanceof MountError)) throw error;
    // If neither driver works, the advice leads to the better one.
    await checkFuseNative().catch(() => Promise.reject(error));
    return { driver: 'fuse-native', fallback: error.message };
  }
}

async function checkFuseNative(): Promise<void> {
  if (process.platform === 'linux' && ownUid() !== 0 && findFusermount('fusermount') === undefined) {
    throw new MountError('not-root', 'fusermount is missing; install fuse3');
  }
  await loadFuseNative();
}
