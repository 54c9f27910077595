import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { MountError, runCommand } from '../mount-point.ts';
import { splitSource } from '../source.ts';

const FOLDER = '/run/ringfs';
const NAME_BYTES_MAX = 255;

/**
 * The name under which a loop device is mounted. The mount table shows it as the source, and
 * commands find the servers there. A file name has no slash and a limited length.
 */
export function sourceName(source: string): string {
  const addresses = splitSource(source).servers.replaceAll('/', '_').split(',');
  while (addresses.length > 1 && Buffer.byteLength(addresses.join(',')) > NAME_BYTES_MAX) addresses.pop();
  return addresses.join(',');
}

/**
 * The type fuseblk needs a block device, and never reads it. `mount` gets a folder in which `name`
 * leads to an empty loop device. The kernel frees the device with the mount. Throws MountError.
 */
export async function withLoopDevice(name: string, mount: (folder: string) => Promise<void>): Promise<void> {
  let folder: string;
  try {
    await mkdir(FOLDER, { recursive: true });
    folder = await mkdtemp(join(FOLDER, 'loop-'));
  } catch (error) {
    throw noDevice((error as Error).message);
  }
  try {
    await writeFile(join(folder, '.empty'), new Uint8Array(4096));
    const { failed, output } = await runCommand('losetup', ['--find', '--show', join(folder, '.empty')]);
    const device = /^\/dev\/loop\d+$/m.exec(output)?.[0];
    if (failed || device === undefined) throw noDevice(output);
    try {
      await symlink(device, join(folder, name));
      await mount(folder);
    } finally {
      // A device in use is only marked, and detached at its last close.
      await runCommand('losetup', ['--detach', device]);
    }
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

function noDevice(reason: string): MountError {
  return new MountError('no-device', `fuseblk needs a loop device (${reason}); mount with -o fuseblk=off`);
}
