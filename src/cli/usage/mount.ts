import { type Command, Option } from 'commander';
import { METRICS_VARIABLE } from '../../daemon/local-cluster/ringfs-child.ts';
import { parseAddress } from '../../text/values.ts';
import type { MountFlags } from '../commands/mount-settings.ts';
import { commands, json, lazily, mountOptions, ofCluster, servers, stopSignal } from './common.ts';

const MOUNT_OPTIONS_HELP = `
Mount options:
  driver=NAME          auto, devfuse or fuse-native; auto is devfuse on Linux, where an
                       ordinary user needs fusermount3 for it (default: auto)
  cache=SIZE           memory for cached blocks (default: 256M)
  cache-dir=DIR        keep what was read on a local disk too; mounts can share the folder,
                       and ringfs warmup fills it
  cache-size=SIZE      limit of that folder (default: 20G)
  block-threads=N      most threads that send, receive and hash large blocks; 0: none
                       (default: one for each core, up to 8)
  timeout=SECONDS      time until an operation fails when no server answers (default: 30)
  locks=SCOPE          cluster: flock and fcntl locks exclude processes of all mounts;
                       local: only processes of this mount (default: cluster)
  durable=fsync|always fsync (default): answer changes at once where no other mount sees the
                       difference, and bring them to disk by fsync; always: each call waits
                       for the disks of a majority
  file_delegations=on|off, time_slices=on|off, downgrades=on|off, shared_files=on|off
                       mechanisms that keep this mount fast where other mounts work too; off
                       changes only the speed; see docs/start/mounting.md (default: on)
  fuseblk=on|off|auto  mount with the type fuseblk.ringfs, on a loop device. umount(8) then
                       always waits for the data, and so do sync and syncfs from Linux 6.18
                       on; auto (default): for root on such a kernel, outside of containers,
                       unless the source has :/. Elsewhere this type can hang
  followers=on|off     reach the leader through other servers while there is no direct
                       connection (default: on)
  handoff=on|off       is accepted, and has no effect
  allow_other, noallow_other
                       whether other users have access; by default only to a mount of root.
                       Ordinary users need user_allow_other in /etc/fuse.conf
  nosharecache         make a separate file system even if this machine has the cluster
                       mounted already. cp and mv from one to the other do not notice
                       when source and target are one file, and can destroy it; see
                       docs/start/mounting.md
  root_squash, all_squash
                       root, or every user, has the rights of the anonymous user, who also
                       owns the new files, as in NFS (default: no_root_squash,no_all_squash)
  anonuid=N, anongid=N the anonymous user and group (default: 65534)
  hold                 after SIGTERM or SIGHUP, calls in the directory fail until the next
                       mount or unmount; for a mount that a supervisor restarts
  nointentlog          keep no intent log in memory; a crash then ends the mount, and
                       --replace is refused
  at=WHEN              mount a snapshot, or a time such as -2h or 2026-01-31T17:00 (UTC),
                       read-only; other users get in only with allow_other, and then by
                       the old rights
  snapdir=NAME, nosnapdir
                       the hidden directory that has the past of each directory, or
                       none (default: .snapshots)
  key=FILE             key of this client, or of the cluster (default: RINGFS_KEY_FILE)
  log=FILE             default: standard error with --foreground; in the background
                       /var/log/ringfs-mount-DIR.log, or under ~/.local/state/ringfs
  log_level=LEVEL      trace, debug, info, warn, error, fatal or silent (default: info)
  log_format=FORMAT    auto, json or pretty (default: auto)
  metrics_listen=ADDRESS
                       as --metrics-listen, for fstab(5)
  ro, suid, dev, noexec, remount
                       as for any file system; the default is rw,nosuid,nodev,exec
  allow_suid, allow_dev
                       suid and dev for mount(8) and fstab(5), which pass on neither of them
  Other options of fstab(5), such as noatime, are accepted and have no effect.

Examples:
  ringfs mount 10.0.0.1:7400,10.0.0.2:7400 /mnt/ring -o cache=1G
  ringfs mount 10.0.0.1:7400:/home /home -o root_squash
  ringfs mount --replace /mnt/ring`;

export function addMount(root: Command): void {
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
    .addHelpText('after', MOUNT_OPTIONS_HELP)
    .action(
      async (first: string | undefined, second: string | undefined, flags: MountFlags, mount: Command) => {
        if (flags.all === true) {
          if (flags.replace !== true || first !== undefined) {
            return mount.error('--all needs --replace, and no directory');
          }
          return await (await commands.mountReplace()).replaceAll(flags);
        }
        if (first === undefined) return mount.error("missing required argument 'dir'");
        await (await commands.mount()).runMount([first, second], flags, stopSignal);
      },
    );
  root
    .command('umount')
    .description(
      'store all written data of a RingFS and unmount it; without servers, closed files wait on the local disk',
    )
    .argument('<dir>', 'mount point')
    .option('-l, --lazy', 'detach now, even if programs still use it; then wait for the data')
    .option('-f, --force', 'unmount in any case: open files fail after 5 s; closed files are kept locally')
    .addOption(json())
    .action(lazily(commands.umount, (module) => module.runUmount));
  root
    .command('warmup')
    .description('read files into the cache on disk of their mount (-o cache-dir)')
    .argument('<path...>', 'files and directories of a mounted RingFS')
    .option('-q, --quiet', 'show no progress')
    .action(lazily(commands.warmup, (module) => module.runWarmup));
}
