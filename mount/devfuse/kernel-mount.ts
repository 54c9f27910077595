import { writeFile } from 'node:fs/promises';
import type { FuseblkChoice, MountFlags } from '../front-end.ts';
import { findMount, umountHelperOptions } from '../mount-point.ts';
import { decideFuseblk } from './fuseblk.ts';
import { sourceName, withLoopDevice } from './loop-device.ts';
import { INHERITED_FD, runMountProgram } from './mount-program.ts';

export interface KernelMountOptions extends MountFlags {
  /** Shown as the device by mount(8) and df(1). */
  readonly fsName: string;
  readonly allowOther: boolean;
  readonly maxReadBytes: number;
  /** The file system checks permissions, and the kernel does not. Default false. */
  readonly ownPermissions?: boolean;
  /** Default `off`. */
  readonly fuseblk?: FuseblkChoice;
}

/**
 * Options for mount(8). `ro` is not among them, because it would apply to every mount point of the
 * file system; see setMountFlags().
 */
export function kernelMountOptions(options: KernelMountOptions): string {
  const list = [
    `fd=${INHERITED_FD}`,
    'rootmode=40000',
    'user_id=0',
    'group_id=0',
    ...(options.ownPermissions === true ? [] : ['default_permissions']),
    `max_read=${options.maxReadBytes}`,
    'subtype=ringfs',
  ];
  if (options.allowOther) list.push('allow_other');
  if (options.noSuid === true) list.push('nosuid');
  if (options.noDev === true) list.push('nodev');
  if (options.noExec === true) list.push('noexec');
  if (options.noAtime === true) list.push('noatime');
  return list.join(',');
}

/** Attaches an open FUSE device to a directory with mount(8), as root. Throws MountError. */
export async function mountKernel(fd: number, directory: string, options: KernelMountOptions): Promise<void> {
  const { fsName, fuseblk = 'off' } = options;
  const list = [kernelMountOptions(options), ...umountHelperOptions()].join(',');
  const name = sourceName(fsName);
  // `mount -a` recognises a line of fstab(5) by its source, so `auto` must not change that.
  if (fuseblk === 'on' || (fuseblk === 'auto' && name === fsName && decideFuseblk().isChosen)) {
    // -c: pass the relative name of the device as it is.
    const args = ['-i', '-c', '-t', 'fuseblk', '-o', list, name, directory];
    try {
      await withLoopDevice(name, (cwd) => runMountProgram('mount', args, { fd, directory, cwd }));
      return;
    } catch (error) {
      if (fuseblk === 'on') throw error;
    }
  }
  await runMountProgram('mount', ['-i', '-t', 'fuse', '-o', list, fsName, directory], { fd, directory });
}

/**
 * Raises the kernel's read-ahead to the negotiated size. Every FUSE mount starts with 128 KiB, and
 * INIT can only lower that. Returns false if sysfs is read-only, as in some containers. Never
 * accesses the mount.
 */
export async function raiseReadahead(directory: string, bytes: number): Promise<boolean> {
  const mount = await findMount(directory);
  if (mount === undefined) return false;
  const name = mount.fsType.startsWith('fuseblk') ? `${mount.device}-fuseblk` : mount.device;
  try {
    await writeFile(`/sys/class/bdi/${name}/read_ahead_kb`, String(Math.floor(bytes / 1024)));
    return true;
  } catch {
    return false;
  }
}
