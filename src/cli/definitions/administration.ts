import { type Command, Option } from 'commander';
import { oneOf, parseAddresses, parseDuration, parsePeer, parseServerId } from '../../text/values.ts';
import {
  askingLeader,
  type Flags,
  json,
  lazily,
  ofCluster,
  SERVERS_HELP,
  scratch,
  servers,
} from './common.ts';
import { dryRun, guarded } from './guards.ts';
import { parseKeep } from './history.ts';

const FSCK_HELP = `
Exit status: 0 nothing is wrong, 1 damage was found and all of it repaired,
4 damage is left, 8 not everything could be checked, 2 wrong usage.

fsck takes the metadata as of one moment and checks them like: ringfs meta check. Then
each block node reads and hashes its copies of every block that a file refers to. With
--fast it only says which copies it has. Clients may go on meanwhile. With --repair, a
node with a bad or missing copy fetches a good one from another node. Nothing else changes.`;

export function addStatus(root: Command) {
  const status = ofCluster(root.command('status').addOption(servers()))
    .description(
      'show members, roles, leader, Raft, ring, capacity and health; exit status 1 when no server answers',
    )
    .argument('[addresses]', SERVERS_HELP, parseAddresses)
    .option('--check', 'exit status 1 unless the cluster is ok')
    .option('--ready', 'the same, but short space, late backups and failing alerts do not count')
    .addOption(json());
  status.action(lazily(() => import('../commands/status.ts'), 'runStatus'));
  const gc = ofCluster(
    guarded(root.command('gc'), { durations: ['--history', '--older-than'] }).addOption(servers()),
  )
    .description('delete blocks that no file refers to, and free their space; show what is left')
    .argument('[addresses]', SERVERS_HELP, parseAddresses)
    .option('--dry-run', 'only show')
    .addOption(
      new Option('--now', 'end the grace period of all deleted data; older dumps lose these files').conflicts(
        'olderThan',
      ),
    )
    .addOption(
      new Option(
        '--older-than <time>',
        'the same for data that was deleted this long ago, such as 3d',
      ).argParser(parseDuration),
    )
    .addOption(
      new Option(
        '--history <time>',
        'first delete the history that is older, such as 1h; 0 for all of it',
      ).argParser(parseKeep),
    )
    .addOption(
      new Option(
        '--erase',
        'like --now, and rewrite the files of all servers until no deleted data is in them',
      ).conflicts(['olderThan', 'history', 'release']),
    )
    .option('--release', 'delete the blocks that were held back because implausibly many belong to no file')
    .addOption(json());
  gc.action(lazily(() => import('../commands/gc.ts'), 'runGc'));
  const fsck = askingLeader(root.command('fsck'), 'give up looking for the leader after this time')
    .description('check all files and every copy of their blocks in a running cluster')
    .option('--repair', 'replace bad and missing copies by good ones of other nodes')
    .option('--fast', 'only ask which copies exist, without reading them')
    .option('--restart', 'do not go on where an interrupted check has stopped')
    .addOption(scratch())
    .addHelpText('after', FSCK_HELP);
  fsck.action(lazily(() => import('../commands/fsck.ts'), 'runFsck'));
  return { status, gc, fsck };
}

export type StatusFlags = Flags<typeof addStatus, 'status'>;
export type GcFlags = Flags<typeof addStatus, 'gc'>;
export type FsckFlags = Flags<typeof addStatus, 'fsck'>;

export function addCluster(root: Command) {
  const cluster = root
    .command('cluster')
    .description('members of the metadata cluster: list, add, promote, remove, transfer, voters, upgrade');
  const add = (name: string) => askingLeader(cluster.command(name), 'give up after this time');
  add('list')
    .description('show the members as the leader sees them')
    .action(lazily(() => import('../commands/cluster.ts'), 'runClusterList'));
  const adding = add('add')
    .description('add a server that runs with --join; it votes once it has caught up')
    .argument('<member>', 'the server, as id=host:port', parsePeer)
    .option('--learner', 'only let it copy the metadata; it votes after: ringfs cluster promote');
  adding.action(lazily(() => import('../commands/cluster.ts'), 'runClusterAdd'));
  add('promote')
    .description('let a learner vote')
    .argument('<id>', 'server', parseServerId)
    .action(lazily(() => import('../commands/cluster.ts'), 'runClusterPromote'));
  const remove = add('remove')
    .description('remove a server, which may be down; one that runs hands over its blocks first')
    .argument('<id>', 'server', parseServerId)
    .option('--force', 'even if the remaining members that answer are no majority')
    .option('--keep-blocks', 'remove only its vote; it stays a block node')
    .addOption(dryRun());
  remove.action(lazily(() => import('../commands/cluster.ts'), 'runClusterRemove'));
  add('voters')
    .description('show or set the number of voters that the cluster keeps by itself')
    .argument(
      '[goal]',
      '3 or 5; with manual, only the commands add, promote and remove change the voters',
      oneOf(['3', '5', 'manual']),
    )
    .action(lazily(() => import('../commands/cluster.ts'), 'runClusterVoters'));
  const upgrade = add('upgrade')
    .description('raise the cluster level once all servers run this release; there is no way back')
    .option('--dry-run', 'only show the levels')
    .option('--force', 'even if servers are down; they must be upgraded before they take part again');
  upgrade.action(lazily(() => import('../commands/cluster.ts'), 'runClusterUpgrade'));
  add('transfer')
    .description('make another voter the leader')
    .argument('<id>', 'server', parseServerId)
    .action(lazily(() => import('../commands/cluster.ts'), 'runClusterTransfer'));
  return { adding, remove, upgrade };
}

export type ClusterAddFlags = Flags<typeof addCluster, 'adding'>;
export type ClusterRemoveFlags = Flags<typeof addCluster, 'remove'>;
export type UpgradeFlags = Flags<typeof addCluster, 'upgrade'>;

export function addNode(root: Command) {
  const node = root.command('node').description('block nodes: list, drain, remove, add again');
  const add = (name: string, timeoutHelp = 'give up after this time') =>
    askingLeader(node.command(name), timeoutHelp);
  add('list')
    .description('show the block nodes as the metadata leader sees them')
    .action(lazily(() => import('../commands/node.ts'), 'runNodeList'));
  const drain = add('drain', 'give up when no block has moved for this time; the node goes on')
    .description('move all blocks of a node to others; returns when the node may be stopped')
    .argument('<id>', 'block node', parseServerId)
    .option('--no-wait', 'return at once')
    .option('--force', 'even if fewer nodes are left than there are copies, or the node does not answer');
  drain.action(lazily(() => import('../commands/node.ts'), 'runNodeDrain'));
  const remove = add('remove', 'give up when the check of the blocks has not moved for this time')
    .description('remove a node that was drained, or is lost for good')
    .argument('<id>', 'block node', parseServerId)
    .option('--force', 'even if blocks are lost or lose copies')
    .addOption(dryRun());
  remove.action(lazily(() => import('../commands/node.ts'), 'runNodeRemove'));
  add('add')
    .description('add a node again that was drained or removed')
    .argument('<id>', 'block node', parseServerId)
    .action(lazily(() => import('../commands/node.ts'), 'runNodeAdd'));
  return { drain, remove };
}

export type DrainFlags = Flags<typeof addNode, 'drain'>;
export type NodeRemoveFlags = Flags<typeof addNode, 'remove'>;
