import { type Command, Option } from 'commander';
import { parseDuration } from '../../text/duration.ts';
import { oneOf, parseAddresses, parsePeer, parseServerId } from '../../text/values.ts';
import { askingLeader, commands, json, lazily, ofCluster, SERVERS_HELP, scratch, servers } from './common.ts';
import { dryRun, guarded } from './guards.ts';
import { parseKeep } from './retention.ts';

const FSCK_HELP = `
Exit status: 0 nothing is wrong, 1 damage was found and all of it repaired,
4 damage is left, 8 not everything could be checked, 2 wrong usage.

fsck takes the metadata as of one moment and checks them like: ringfs meta check. Then
each block node reads and hashes its copies of every block that a file refers to. With
--fast it only says which copies it has. Clients may go on meanwhile. With --repair, a
node with a bad or missing copy fetches a good one from another node. Nothing else changes.`;

export function addStatus(root: Command): void {
  ofCluster(root.command('status').addOption(servers()))
    .description(
      'show members, roles, leader, Raft, ring, capacity and health; exit status 1 when no server answers',
    )
    .argument('[addresses]', SERVERS_HELP, parseAddresses)
    .option('--check', 'exit status 1 unless the cluster is ok')
    .addOption(json())
    .action(lazily(commands.status, (module) => module.runStatus));
  ofCluster(guarded(root.command('gc'), { durations: ['--history', '--older-than'] }).addOption(servers()))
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
    .addOption(json())
    .action(lazily(commands.gc, (module) => module.runGc));
  askingLeader(root.command('fsck'), 'give up looking for the leader after this time')
    .description('check all files and every copy of their blocks in a running cluster')
    .option('--repair', 'replace bad and missing copies by good ones of other nodes')
    .option('--fast', 'only ask which copies exist, without reading them')
    .addOption(scratch())
    .addHelpText('after', FSCK_HELP)
    .action(lazily(commands.fsck, (module) => module.runFsck));
}

export function addCluster(root: Command): void {
  const cluster = root
    .command('cluster')
    .description('members of the metadata cluster: list, add, promote, remove, transfer, voters, upgrade');
  const add = (name: string): Command => askingLeader(cluster.command(name), 'give up after this time');
  add('list')
    .description('show the members as the leader sees them')
    .action(lazily(commands.cluster, (module) => module.runClusterList));
  add('add')
    .description('add a server that runs with --join; it votes once it has caught up')
    .argument('<member>', 'the server, as id=host:port', parsePeer)
    .option('--learner', 'only let it copy the metadata; it votes after: ringfs cluster promote')
    .action(lazily(commands.cluster, (module) => module.runClusterAdd));
  add('promote')
    .description('let a learner vote')
    .argument('<id>', 'server', parseServerId)
    .action(lazily(commands.cluster, (module) => module.runClusterPromote));
  add('remove')
    .description('remove a server, which may be down; one that runs hands over its blocks first')
    .argument('<id>', 'server', parseServerId)
    .option('--force', 'even if the remaining members that answer are no majority')
    .option('--keep-blocks', 'remove only its vote; it stays a block node')
    .addOption(dryRun())
    .action(lazily(commands.cluster, (module) => module.runClusterRemove));
  add('voters')
    .description('show or set the number of voters that the cluster keeps by itself')
    .argument(
      '[goal]',
      '3 or 5; with manual, only the commands add, promote and remove change the voters',
      oneOf(['3', '5', 'manual']),
    )
    .action(lazily(commands.cluster, (module) => module.runClusterVoters));
  add('upgrade')
    .description('raise the cluster level once all servers run this release; there is no way back')
    .option('--dry-run', 'only show the levels')
    .option('--force', 'even if servers are down; they must be upgraded before they take part again')
    .action(lazily(commands.cluster, (module) => module.runClusterUpgrade));
  add('transfer')
    .description('make another voter the leader')
    .argument('<id>', 'server', parseServerId)
    .action(lazily(commands.cluster, (module) => module.runClusterTransfer));
}

export function addNode(root: Command): void {
  const node = root.command('node').description('block nodes: list, drain, remove, add again');
  const add = (name: string, timeoutHelp = 'give up after this time'): Command =>
    askingLeader(node.command(name), timeoutHelp);
  add('list')
    .description('show the block nodes as the metadata leader sees them')
    .action(lazily(commands.node, (module) => module.runNodeList));
  add('drain', 'give up when no block has moved for this time; the node goes on')
    .description('move all blocks of a node to others; returns when the node may be stopped')
    .argument('<id>', 'block node', parseServerId)
    .option('--no-wait', 'return at once')
    .option('--force', 'even if fewer nodes are left than there are copies, or the node does not answer')
    .action(lazily(commands.node, (module) => module.runNodeDrain));
  add('remove')
    .description('remove a node that was drained, or is lost for good')
    .argument('<id>', 'block node', parseServerId)
    .option('--force', 'even if blocks are lost or lose copies')
    .addOption(dryRun())
    .action(lazily(commands.node, (module) => module.runNodeRemove));
  add('add')
    .description('add a node again that was drained or removed')
    .argument('<id>', 'block node', parseServerId)
    .action(lazily(commands.node, (module) => module.runNodeAdd));
}
