import path from 'node:path';
import { checkDisk, markDisk, readMarker } from '../../daemon/disks/disk-marker.ts';
import { type AddedDisk, addDisks, serviceServer } from '../../setup/add-disks.ts';
import { asSetup } from '../../setup/checks.ts';
import { DRY_RUN_END } from '../../setup/execute.ts';
import { CliError } from '../../text/cli-error.ts';
import { report } from '../../text/output.ts';
import { printable } from '../../text/terminal-text.ts';
import type { DiskFlags } from '../definitions/server.ts';
import { unmountedDiskOf } from './backup/unmounted-disk.ts';

const notMarked =
  (directory: string) =>
  (error: NodeJS.ErrnoException): never => {
    throw error.code === undefined ? error : new CliError(`${directory} was not marked: ${error.message}`);
  };

/** Throws CliError. */
async function checkAll(directories: readonly string[], flags: DiskFlags): Promise<void> {
  for (const directory of directories) {
    const planned = unmountedDiskOf(directory);
    if (planned !== undefined) {
      throw new CliError(`/etc/fstab has a disk at ${planned}, which is not mounted`, 'mount it first');
    }
    await checkDisk(directory, flags).catch(notMarked(directory));
  }
}

async function tell(added: readonly Pick<AddedDisk, 'directory'>[], flags: DiskFlags, more: string[]) {
  if (flags.dryRun === true) {
    const lines = added.map(({ directory }) => `${printable(directory)} would be a disk`);
    return report(flags, { disks: added }, [...lines, ...more, DRY_RUN_END]);
  }
  const disks = [];
  for (const disk of added) {
    const { name, virtualNodes } = await readMarker(disk.directory);
    disks.push({ ...disk, name, virtualNodes });
  }
  const lines = disks.map(
    ({ directory, name, virtualNodes }) =>
      `${printable(directory)} is the disk ${name}, with ${virtualNodes} virtual nodes`,
  );
  report(flags, { disks }, [...lines, ...more]);
}

/** Where the setup has made no server, it only marks the directories. Throws CliError. */
export async function runDiskAdd(directories: readonly string[], flags: DiskFlags): Promise<void> {
  const own = flags.markOnly === true ? undefined : serviceServer();
  if (own === undefined) {
    await checkAll(directories, flags);
    for (const directory of flags.dryRun === true ? [] : directories) {
      await markDisk(directory, flags).catch(notMarked(directory));
    }
    return await tell(
      directories.map((directory) => ({ directory })),
      flags,
      [],
    );
  }
  await asSetup('disk add', flags, async () => {
    const disks = [...new Set(directories.map((directory) => path.resolve(directory)))];
    await checkAll(disks, flags);
    const added = await addDisks(own, disks, flags);
    const ports = added.map(({ address }) => address.replace(/.*:/, '')).join(', ');
    await tell(added, flags, [
      `If ${own.name} has a firewall, open it to servers and clients for TCP ${ports}.`,
    ]);
  });
}
