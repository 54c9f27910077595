import { readFileSync } from 'node:fs';
import { isRingfs, type MountEntry, mountOf, parseMountInfo } from '../../mount/mount-point.ts';
import { ifReadable } from '../io/os/ringfs-processes.ts';

/** The RingFS mounts of this machine. Nothing here accesses a path in one, which could hang. */

/** Empty on other systems than Linux. */
export const mountInfo = (): string => ifReadable(() => readFileSync('/proc/self/mountinfo', 'utf8')) ?? '';

export const ringfsMounts = (): readonly MountEntry[] => parseMountInfo(mountInfo()).filter(isRingfs);

/** The RingFS mount that contains this absolute path. */
export function ringfsMountOf(directory: string, mounts: string = mountInfo()): MountEntry | undefined {
  const mount = mountOf(parseMountInfo(mounts), directory);
  return mount !== undefined && isRingfs(mount) ? mount : undefined;
}
