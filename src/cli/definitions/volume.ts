import { hostname } from 'node:os';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { stopSignal } from '../../text/until-signal.ts';
import { parseAddresses, parseDuration, parseTreeFolder } from '../../text/values.ts';
import { askingLeader, type Flags, lazily, mountOptions, ofCluster, servers } from './common.ts';
import { dryRun } from './guards.ts';

const VOLUME_HELP = `
Kubernetes and Docker create and delete volumes. A deleted volume is kept for a day.

Examples:
  ringfs volume list --deleted
  ringfs volume undelete default/shared
  ringfs volume plugin /mnt/ringfs`;

const rootOption = (description = 'directory of the tree that has the volumes') =>
  new Option('--root <folder>', description)
    .env('RINGFS_VOLUME_ROOT')
    .argParser(parseTreeFolder)
    .default('/volumes');

const reachOption = () =>
  new Option('--reach <folder>', 'directory of the tree that the mounts of nodes show')
    .argParser(parseTreeFolder)
    .default('/');

function parseDriverName(text: string): string {
  if (/^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$/.test(text)) return text;
  throw new InvalidArgumentError('Write a domain name of up to 63 characters, such as csi.ringfs.');
}

export function addVolume(root: Command) {
  const volume = root
    .command('volume')
    .description('volumes of containers: list, delete, undelete, discard, and the plugin for Docker')
    .addHelpText('after', VOLUME_HELP);
  const add = (name: string) =>
    askingLeader(volume.command(name), 'give up when no server answers for this time').addOption(
      rootOption(),
    );
  const ofDeleted = (name: string) =>
    add(name)
      .argument('<volume>', 'its name, its handle, or NAMESPACE/NAME of its claim')
      .addOption(dryRun());
  const list = add('list')
    .description('show the volumes with their usage')
    .option('--deleted', 'show those that can be brought back');
  list.action(lazily(() => import('../commands/volume.ts'), 'runList'));
  const remove = add('delete')
    .description('delete a volume that Kubernetes or Docker keeps; it can be brought back for a day')
    .argument('<handle>', 'as ringfs volume list shows it')
    .addOption(dryRun());
  remove.action(lazily(() => import('../commands/volume.ts'), 'runDelete'));
  ofDeleted('undelete')
    .description('bring a deleted volume back')
    .action(lazily(() => import('../commands/volume.ts'), 'runUndelete'));
  ofDeleted('discard')
    .description('remove the files of a deleted volume now')
    .action(lazily(() => import('../commands/volume.ts'), 'runDiscard'));
  volume
    .command('plugin')
    .description('serve volumes to the Docker engine of this machine')
    .argument('<directory>', 'a mount of RingFS; the plugin uses its servers and its key')
    .addOption(rootOption('directory that has the volumes, from the top of the mount'))
    .option('--socket <file>', 'its name is the name of the driver', '/run/docker/plugins/ringfs.sock')
    .action(async (directory, flags) =>
      (await import('../../volumes/processes/plugin.ts')).runPlugin(directory, flags, stopSignal()),
    );
  return { list, remove };
}

export type ListFlags = Flags<typeof addVolume, 'list'>;
export type VolumeFlags = Flags<typeof addVolume, 'remove'>;

export function addCsi(root: Command): void {
  const csi = root
    .command('csi')
    .description('the processes of the driver for Kubernetes, which the Helm chart runs');
  const serving = (name: string) =>
    csi
      .command(name)
      .requiredOption('--socket <file>', 'Unix socket to serve')
      .option('--name <name>', 'name of the driver', parseDriverName, 'csi.ringfs')
      .addOption(rootOption());
  ofCluster(serving('controller').addOption(servers()))
    .description('create, expand and delete volumes and their snapshots')
    .option('--events', 'warn the claims of full volumes; only in a pod')
    .addOption(
      new Option(
        '--server-set <name>',
        'restart, add and remove the servers of this StatefulSet; only in a pod',
      ).env('RINGFS_SERVER_SET'),
    )
    .action(async (flags) =>
      (await import('../../volumes/processes/csi.ts')).runController(flags, stopSignal()),
    );
  serving('node')
    .description('give pods their volumes, from the mount of this node')
    .argument('<directory>', 'that mount')
    .addOption(reachOption())
    .option('--node-id <name>', 'name of this node (default: the host name)')
    .option('--hold <duration>', 'time for which pods wait for a mount without a process', parseDuration, 120)
    .option('--events', 'tell pods why they cannot end; only in a pod')
    .action(async (directory, flags) =>
      (await import('../../volumes/processes/csi.ts')).runNode(
        directory,
        { nodeId: hostname(), ...flags },
        stopSignal(),
      ),
    );
  ofCluster(csi.command('keeper').addOption(servers()))
    .description('run the mount of this node, take it over from an earlier pod, and leave it to the next')
    .argument('<directory>', 'mount point')
    .addOption(mountOptions('as for ringfs mount'))
    .requiredOption('--state-file <file>', 'gets the word ready, or the reason against it')
    .option('--linger <duration>', 'time for which it serves pods after a signal', parseDuration, 0)
    .action(async (directory, flags) =>
      (await import('../../volumes/processes/csi.ts')).runKeeper(directory, flags, stopSignal()),
    );
  csi
    .command('linger')
    .description('if this node is drained or shut down, wait until no pod there has a volume; only in a pod')
    .argument('<url>', "the metrics of the node's mount")
    .requiredOption('--node-id <name>', 'name of this node')
    .option('--at-most <duration>', 'give up after this time', parseDuration, 60)
    .action(lazily(() => import('../../volumes/processes/csi.ts'), 'runLinger'));
  csi
    .command('keys')
    .description('make the Secrets with the keys, unless they exist; only in a pod')
    .argument('<addresses>', 'metadata servers', parseAddresses)
    .requiredOption('--cluster-secret <name>', 'Secret with the key of the cluster')
    .requiredOption('--node-secret <name>', 'Secret with the client key of the nodes')
    .option('--new-cluster', 'make the key of the cluster too')
    .addOption(reachOption())
    .action(lazily(() => import('../../volumes/processes/keys.ts'), 'runKeys'));
}
