import { readFileSync } from 'node:fs';
import path from 'node:path';
import { ifReadable } from '../src/io/os/if-readable.ts';
import { SystemTimers } from '../src/io/os/system-timers.ts';
import { type MountDescription, MountInspector } from './inspection.ts';
import { isRingfs, type MountEntry, mountOf, parseMountInfo, rootOf } from './mount-point.ts';
import { splitSource } from './source.ts';

/** The RingFS mounts of this machine. Nothing here accesses a path in one, which could hang. */

/** Empty on other systems than Linux. */
export const mountInfo = (): string => ifReadable(() => readFileSync('/proc/self/mountinfo', 'utf8')) ?? '';

export const ringfsMounts = (): readonly MountEntry[] => parseMountInfo(mountInfo()).filter(isRingfs);

/** The first mount point of each file system. */
export const fileSystemMounts = (): MountEntry[] =>
  ringfsMounts().filter((each, at, all) => all.findIndex(({ device }) => device === each.device) === at);

/** The RingFS mount that contains this absolute path. */
export function ringfsMountOf(directory: string, mounts: string = mountInfo()): MountEntry | undefined {
  const mount = mountOf(parseMountInfo(mounts), directory);
  return mount !== undefined && isRingfs(mount) ? mount : undefined;
}

export const isOwnMount = ({ ownerUid = 0 }: MountEntry): boolean => ownerUid === process.geteuid?.();

/** Undefined if its process does not answer, is of an earlier release, or is not for this user. */
export async function describeMount(mount: MountEntry): Promise<MountDescription | undefined> {
  const inspector = await MountInspector.connect(mount, new SystemTimers());
  try {
    return await inspector?.describe();
  } catch {
    return undefined;
  } finally {
    inspector?.close();
  }
}

/** The directory of the tree that a mount point shows. Not every source names it. */
export const directoryOf = (mount: MountEntry, told: MountDescription | undefined): string =>
  path.resolve(told?.directory ?? splitSource(mount.source).directory, `.${rootOf(mount)}`);
