import type { MountFlags } from './front-end.ts';
import { MountError, runCommand, umountHelperOptions } from './mount-point.ts';
import { ownUid } from './user-folder.ts';

/** Sets the flags that each mount point of a file system has for itself. Throws MountError. */
export async function setMountFlags(directory: string, flags: MountFlags): Promise<void> {
  if (ownUid() !== 0) {
    throw new MountError(
      'not-root',
      `only root can change a mount; unmount ${directory}, and mount it again`,
    );
  }
  const options = [
    flags.readOnly === true ? 'ro' : 'rw',
    flags.noSuid === true ? 'nosuid' : 'suid',
    flags.noDev === true ? 'nodev' : 'dev',
    flags.noExec === true ? 'noexec' : 'exec',
    flags.noAtime === true ? 'noatime' : 'atime,relatime',
    ...umountHelperOptions(),
  ];
  // With a source argument, mount(8) takes no further options from fstab(5).
  const args = ['-i', '-o', `remount,bind,${options.join(',')}`, 'ringfs', directory];
  const { failed, output } = await runCommand('mount', args);
  if (failed) throw new MountError('failed', `mount(8) refused to change ${directory}: ${output}`);
}
