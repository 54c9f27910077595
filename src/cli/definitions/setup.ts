import path from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import { isAddress, isWildcard } from '../../base/address.ts';
import { DEFAULT_PORT, DEFAULT_SERVER_DATA } from '../../setup/layout.ts';
import { usageError } from '../../text/cli-error.ts';
import { parseLocalPath } from '../../text/local-path.ts';
import { BACKUP_PASSWORD_VARIABLE } from '../../text/settings.ts';
import { printable } from '../../text/terminal-text.ts';
import { parseServerId } from '../../text/values.ts';
import { parseName } from './backup.ts';
import { type Flags, lazily, sharedOptions } from './common.ts';
import { dryRun } from './guards.ts';
import { ofBucket } from './tier.ts';

/** `host`, `host:port`, or an IPv6 address with or without brackets. */
export function parseAdvertised(text: string): string {
  const given = text.trim();
  const forms = [given, `${given}:${DEFAULT_PORT}`, `[${given}]:${DEFAULT_PORT}`];
  const address = forms.slice(0, /:.*:/.test(given) ? 3 : 2).find(isAddress);
  if (address !== undefined && !isWildcard(address)) return address;
  throw new InvalidArgumentError(
    'Write the address that other machines use, such as 10.0.0.1 or host1:7400.',
  );
}

/** The path goes into files that have one setting on each line. */
export function parseDirectory(text: string): string {
  const directory = path.resolve(parseLocalPath(text));
  if (text !== '' && printable(directory) === directory && !/[\n\t]/.test(directory)) return directory;
  throw new InvalidArgumentError('Write the path of a directory, without control characters.');
}

const REPEAT = `It needs root. Repeat it after an interruption. It overwrites no file that you wrote.
Without systemd, it writes the settings and tells you what to run.`;

const INIT_HELP = `
It writes the key and the settings to /etc/ringfs, starts the service ringfs-server, and prints
the lines that add further servers and clients.
With --restore, the cluster gets the files, quotas, clients, links, retentions, schedules and alerts
of a backup. It counts as a drill until you add --take-over, or run: ringfs backup take-over
${REPEAT}

Examples:
  ringfs init
  ringfs init --advertise 10.0.0.1 --data /srv/ringfs --mount /mnt/ringfs
  ringfs init --restore /backup/ringfs --old-key /root/cluster.key --take-over`;

const JOIN_HELP = `
An invitation comes from ringfs init, or from ringfs invite on a server. This command asks for it,
or reads it from standard input. Every user can see an argument, so only an invitation with a single
use may be one.
A client gets a key of its own, and a hard mount that comes back at each boot. With another
invitation and another directory, a machine joins again, and gets a further key with other rights.
${REPEAT}

Examples:
  ringfs join                             this machine becomes a server
  ringfs join /mnt/ringfs                 this machine becomes a client
  ringfs join /mnt/ringfs <FILE           the same, with the invitation in a file
  ringfs join /store                      then a further directory, as the client HOST-store
  ringfs invite server | ssh root@host2 ringfs join
  ringfs join --mount /mnt/ringfs         a server gets the mount too`;

const LEAVE_HELP = `
It unmounts, and waits until the other servers have all that this one stores. The key of a client
is revoked. Settings and data are moved into folders named left-DATE, and the program stays.
At a terminal, it first shows its steps, and asks.
It needs root. Repeat it after an interruption, or stay after all with: ringfs join`;

const READDRESS_HELP = `
Run it with the same pairs on each server, and then on each client. It replaces the addresses in
/etc/ringfs, restarts the server, and reloads the mounts in place. A host without a port keeps its
ports. It needs root. Repeat it after an interruption.

Examples:
  ringfs readdress 10.0.0.1=10.1.0.1 10.0.0.2=10.1.0.2 10.0.0.3=10.1.0.3
  ringfs readdress 10.0.0.1=host1 10.0.0.2=host2 10.0.0.3=host3`;

const INSTALL_HELP = `
init and join do this too. It copies an unpacked archive to /opt/ringfs, and links
/usr/local/bin/ringfs, the helpers of mount(8) and the units of systemd to this program.
Running mounts are upgraded in place. Servers are upgraded when you restart them.

Example, an upgrade:
  tar -xzf ringfs-VERSION-linux-x64.tar.gz
  ringfs-VERSION-linux-x64/ringfs install`;

const withServerOptions = sharedOptions((command, addressDefault: string) =>
  command
    .option('--name <name>', 'name of this machine in the cluster (default: its host name)', parseServerId)
    .option(
      '--advertise <host[:port]>',
      `address at which others reach this server (default: ${addressDefault}, port ${DEFAULT_PORT})`,
      parseAdvertised,
    )
    .option('--data <dir>', `where this server stores (default: ${DEFAULT_SERVER_DATA})`, parseDirectory)
    .option('--mount <dir>', 'also mount the files on this server', parseDirectory),
);

const OF_RESTORE = [
  'oldKey',
  'backup',
  'takeOver',
  'force',
  'scratch',
  'passwordFile',
  'endpoint',
  'region',
  'profile',
] as const;

function addInit(root: Command) {
  const init = ofBucket(
    withServerOptions(root.command('init'), 'that of its main network')
      .description('make a new cluster, with this machine as its first server')
      .option('--encrypt', 'clients encrypt the content of files before they send it to the servers')
      .option(
        '--restore <place>',
        'fill it with the files and settings of a backup in this directory or bucket',
      )
      .option(
        '--old-key <file>',
        'the key of the cluster that has made the backup, so that its clients come back',
      )
      .option('--backup <name>', 'which backup (default: the newest one of the whole tree)', parseName)
      .option('--take-over', 'this is no drill: send the alerts, and go on with the scheduled backups')
      .option('--force', 'take an old key that is not the one of the time of the backup')
      .option(
        '--password-file <file>',
        `opens a place with a password (default: ${BACKUP_PASSWORD_VARIABLE})`,
      )
      .option('--scratch <dir>', 'for the index of a large place (default: TMPDIR, or else /var/tmp)'),
  )
    .addOption(dryRun())
    .addHelpText('after', INIT_HELP);
  init.action(async (flags) => {
    if (flags.restore !== undefined) {
      return await (await import('../commands/backup/restore-cluster.ts')).runRestoreCluster(
        flags.restore,
        flags,
      );
    }
    const stray = init.options.find((option) =>
      OF_RESTORE.some((name) => name === option.attributeName() && name in flags),
    );
    if (stray !== undefined) throw usageError(`${stray.long} needs --restore PLACE`);
    await (await import('../../setup/init.ts')).runInit(flags);
  });
  return { init };
}

export type InitFlags = Flags<typeof addInit, 'init'>;

export function addSetup(root: Command): void {
  addInit(root);
  withServerOptions(root.command('join'), 'that on the route to the cluster')
    .description('make this machine a server of a cluster, or with a directory a client')
    .argument('[invitation]', 'leave it out, or write -, and the command asks for it', (text) =>
      /^[/.~]/.test(text) ? parseDirectory(text) : text,
    )
    .argument('[dir]', 'mount point of a client; it is made if it is missing', parseDirectory)
    .option('--replace', 'take the name of a dead server that had another address')
    .option('--nosharecache', 'mount a further directory although this machine has some of its files already')
    .addOption(dryRun())
    .addHelpText('after', JOIN_HELP)
    .action(lazily(() => import('../../setup/join.ts'), 'runJoin'));
  root
    .command('leave')
    .description('take this machine out of its cluster, or give up one further directory')
    .argument(
      '[dir]',
      'mount point of a further directory; the machine and its other mounts stay',
      parseDirectory,
    )
    .option('--force', 'leave without asking the cluster, as its last server or when it is gone')
    .option('-y, --yes', 'do not ask at a terminal')
    .addOption(dryRun())
    .addHelpText('after', LEAVE_HELP)
    .action(lazily(() => import('../../setup/leave.ts'), 'runLeave'));
  root
    .command('readdress')
    .description('tell this machine the new addresses of servers')
    .argument('<old=new...>', 'the old and the new host of a server, or both with a port')
    .addOption(dryRun())
    .addHelpText('after', READDRESS_HELP)
    .action(lazily(() => import('../../setup/readdress.ts'), 'runReaddress'));
  root
    .command('install')
    .description('let the services and the command of this machine use this program, as for an upgrade')
    .addOption(dryRun())
    .addHelpText('after', INSTALL_HELP)
    .action(lazily(() => import('../../setup/install.ts'), 'runInstall'));
}
