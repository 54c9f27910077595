import { markDisk } from '../../daemon/disks/disk-marker.ts';
import { CliError } from '../../text/cli-error.ts';
import { printJson } from '../../text/output.ts';
import { printable } from '../../text/terminal-text.ts';
import type { DiskFlags } from '../definitions/server.ts';

export async function runDiskAdd(directories: readonly string[], flags: DiskFlags): Promise<void> {
  const disks = [];
  for (const directory of directories) {
    const { name, virtualNodes } = await markDisk(directory, flags).catch((error: NodeJS.ErrnoException) => {
      throw error.code === undefined ? error : new CliError(`${directory} was not marked: ${error.message}`);
    });
    disks.push({ directory, name, virtualNodes });
    if (flags.json !== true) {
      process.stdout.write(
        `${printable(directory)} is the disk ${name}, with ${virtualNodes} virtual nodes\n`,
      );
    }
  }
  if (flags.json === true) printJson({ disks });
}
