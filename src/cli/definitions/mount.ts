import { type Command, Help, Option } from 'commander';
import { METRICS_VARIABLE } from '../../daemon/local-cluster/ringfs-child.ts';
import { MOUNT_OPTIONS } from '../../daemon/mount/options/table.ts';
import { parseAddress } from '../../text/values.ts';
import { type Flags, json, lazily, mountOptions, ofCluster, servers } from './common.ts';

function optionHelp({ forms, help, shown }: (typeof MOUNT_OPTIONS)[number]): string {
  const [term, nextLine] = [`  ${forms.join(', ')} `, '\n'.padEnd(25)];
  const text = new Help().boxWrap(`${help} (default: ${shown})`, 72).replaceAll('\n', nextLine);
  return term.length > 24 ? term.trimEnd() + nextLine + text : term.padEnd(24) + text;
}

const moreHelp = (): string => `
Mount options, which docs/start/mounting.md explains:
${MOUNT_OPTIONS.map(optionHelp).join('\n')}
  Other options of fstab(5), such as nofail, are accepted and have no effect.

Examples:
  ringfs mount 10.0.0.1:7400,10.0.0.2:7400 /mnt/ring -o cache=1G
  ringfs mount 10.0.0.1:7400:/home /home -o root_squash
  ringfs mount --replace /mnt/ring`;

export function addMount(root: Command) {
  ofCluster(root.command('mount').addOption(servers()))
    .usage('[options] [addresses] <dir>')
    .description('mount a RingFS on a directory, in the background; unmount it with: ringfs umount DIR')
    .argument(
      '[addresses]',
      'meta servers, as host:port[,host:port...][:/directory] (default: as for --servers)',
    )
    .argument('[dir]', 'mount point; must exist and be empty')
    .addOption(mountOptions('comma-separated mount options, see below'))
    .addOption(new Option('-n', 'accepted because mount(8) passes it on').hideHelp())
    .addOption(new Option('--mount-helper', 'the options come from mount(8)').hideHelp())
    .option('-f, --foreground', 'stay until unmounted or interrupted')
    .option(
      '--replace',
      'let this program serve the mounted directory from now on; open files and locks stay',
    )
    .addOption(
      new Option('--all', 'with --replace: all mounts of this user that this installation serves').conflicts([
        'options',
        'foreground',
        'servers',
        'data',
        'key',
      ]),
    )
    .addOption(
      new Option(
        '--metrics-listen <host:port>',
        'address of /metrics for Prometheus, and of /healthz (default: none)',
      )
        .env(METRICS_VARIABLE)
        .argParser(parseAddress),
    )
    .option('--json', 'print the ready line as: ready {json}')
    .addHelpText('after', moreHelp)
    .action(async (first, second, flags, mount) => {
      if (flags.all === true) {
        if (flags.replace !== true || first !== undefined) {
          return mount.error('--all needs --replace, and no directory');
        }
        return await (await import('../../daemon/mount/start/replace.ts')).replaceAll(flags);
      }
      if (first === undefined) return mount.error("missing required argument 'dir'");
      await (await import('../../daemon/mount/start/run-mount.ts')).runMount([first, second], flags);
    });
  root
    .command('umount')
    .description(
      'store all written data of a RingFS and unmount it; without servers, closed files wait on the local disk',
    )
    .argument('<dir>', 'mount point')
    .option('-l, --lazy', 'detach now, even if programs still use it; then wait for the data')
    .option('-f, --force', 'unmount in any case: open files fail after 5 s; closed files are kept locally')
    .addOption(json())
    .action(lazily(() => import('../commands/mounts.ts'), 'runUmount'));
  const warmup = root
    .command('warmup')
    .description('read files into the cache on disk of their mount (-o cache-dir)')
    .argument('<path...>', 'files and directories of a mounted RingFS')
    .option('-q, --quiet', 'show no progress');
  warmup.action(lazily(() => import('../commands/mounts.ts'), 'runWarmup'));
  return { warmup };
}

export type WarmupFlags = Flags<typeof addMount, 'warmup'>;
