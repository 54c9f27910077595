import { userMountTools } from '../../../mount/devfuse/user-mount.ts';
import { loadFuseNative } from '../../../mount/fuse-native/binding.ts';
import { checkFuseDevice, MountError } from '../../../mount/mount-point.ts';
import { findFusermount } from '../../../mount/system-programs.ts';
import { ownUid } from '../../../mount/user-folder.ts';
import type { DriverChoice } from '../../text/values.ts';

export type Driver = Exclude<DriverChoice, 'auto'>;

const ASK_FOR_NATIVE =
  'ask for fuse-native, whose locks exclude no other machine: -o driver=fuse-native, or ringfs up --driver fuse-native';

/**
 * `auto` means devfuse. Programs that rely on locks lose data with fuse-native, so it is never
 * chosen unasked. Throws MountError if this user cannot mount with the driver on this machine.
 */
export async function chooseDriver(wanted: DriverChoice): Promise<Driver> {
  const isLinux = process.platform === 'linux';
  if (isLinux) await checkFuseDevice();
  if (wanted === 'fuse-native') {
    await checkFuseNative();
    return wanted;
  }
  if (!isLinux) throw new MountError('failed', `the driver devfuse needs Linux; ${ASK_FOR_NATIVE}`);
  try {
    if (ownUid() !== 0) await userMountTools();
    return 'devfuse';
  } catch (error) {
    if (wanted === 'devfuse' || !(error instanceof MountError)) throw error;
    await checkFuseNative().catch(() => Promise.reject(error));
    throw new MountError(error.code, `${error.message}, or ${ASK_FOR_NATIVE}`, { cause: error });
  }
}

async function checkFuseNative(): Promise<void> {
  if (process.platform === 'linux' && ownUid() !== 0 && findFusermount('fusermount') === undefined) {
    throw new MountError('not-root', 'fusermount is missing; install fuse3');
  }
  await loadFuseNative();
}
