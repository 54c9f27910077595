import { loadFuseNative } from '../../mount/fuse-native/load-fuse-native.ts';
import { checkDevfuse, checkFuseDevice } from '../../mount/mount-point.ts';
import type { DriverChoice } from './values.ts';

export type Driver = Exclude<DriverChoice, 'auto'>;

/** Throws MountError if this user cannot mount with the driver on this machine. */
export async function chooseDriver(wanted: DriverChoice): Promise<Driver> {
  const isRootOnLinux = process.platform === 'linux' && process.getuid?.() === 0;
  if (wanted === 'devfuse' || (wanted === 'auto' && isRootOnLinux)) {
    await checkDevfuse();
    return 'devfuse';
  }
  if (process.platform === 'linux') await checkFuseDevice();
  await loadFuseNative();
  return 'fuse-native';
}
