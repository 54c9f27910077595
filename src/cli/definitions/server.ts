import type { Command } from 'commander';
import { VIRTUAL_NODES_MAX } from '../../base/limits.ts';
import { SERVER_SETTINGS } from '../../daemon/server/server-settings.ts';
import { addSettings, settingsOf } from '../../text/settings.ts';
import { stopSignal } from '../../text/until-signal.ts';
import { integer } from '../../text/values.ts';
import { type Flags, json, lazily } from './common.ts';
import { dryRun } from './guards.ts';

const SERVER_HELP = `
Every setting is also a key of the config file, such as cluster-id. Flags win over
variables, and variables over the file. Only the key of the file wins over RINGFS_KEY_FILE.

Example, one of three:
  ringfs server --id s1 --listen 10.0.0.1:7400 --data /srv/ringfs \\
    --peers s1=10.0.0.1:7400,s2=10.0.0.2:7400,s3=10.0.0.3:7400

A fourth, added later; the second command runs on any machine that reaches the cluster:
  ringfs server --id s4 --listen 10.0.0.4:7400 --data /srv/ringfs \\
    --join 10.0.0.1:7400,10.0.0.2:7400
  ringfs cluster add s4=10.0.0.4:7400 --servers 10.0.0.1:7400

A gateway, which serves the files over HTTP (docs/reference/gateway.md), on any machine:
  ringfs server --id g1 --roles gateway --servers 10.0.0.1:7400,10.0.0.2:7400`;

export function addServer(root: Command, version: string): void {
  addSettings(root.command('server'), SERVER_SETTINGS)
    .description('run one server until it is interrupted')
    .addHelpText('after', SERVER_HELP)
    .action(async (_flags, command) => {
      const given = settingsOf(SERVER_SETTINGS, command);
      // A shell exports RINGFS_SERVERS for its commands. Of all roles, only a gateway uses it.
      const isForCommands =
        command.getOptionValueSource('servers') === 'env' && !given.roles.includes('gateway');
      const settings = isForCommands ? { ...given, servers: undefined } : given;
      const stopped = stopSignal();
      await (await import('../../daemon/server/run-server.ts')).runServer(settings, version, stopped);
    });
}

const DISK_HELP = `
It marks each directory, gives it to the service, adds it to /etc/ringfs/server.yaml, and restarts
the server. That needs root. Repeat it after an interruption. A server uses only marked directories,
so a disk that is not mounted never fills the root file system.
  ringfs disk add /mnt/d1 /mnt/d2

Where the server is no service, it only marks them, and you name them yourself:
  ringfs server --id s1 ... --disk /mnt/d1 --disk /mnt/d2`;

export function addDisk(root: Command) {
  const add = root
    .command('disk')
    .description('disks of a server with several: add')
    .command('add')
    .description('let the server of this machine store blocks on further disks')
    .argument('<dir...>', 'mount point of a disk, or a directory on it')
    .option(
      '--virtual-nodes <n>',
      'its share of the blocks (default: one for each 128 GiB, at least 16)',
      integer(1, VIRTUAL_NODES_MAX),
    )
    .option(
      '--force',
      'even on a file system that the server or the system uses, or if the restart pauses the cluster',
    )
    .option('--mark-only', 'change no setting, and restart nothing')
    .addOption(dryRun())
    .addOption(json())
    .addHelpText('after', DISK_HELP);
  add.action(lazily(() => import('../commands/disk.ts'), 'runDiskAdd'));
  return { add };
}

export type DiskFlags = Flags<typeof addDisk, 'add'>;
