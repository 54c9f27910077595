import { type Command, Option } from 'commander';
import { DEFAULT_DATA } from '../../admin/discovery/cluster-choice.ts';
import { parsePeers, parseServerId } from '../../text/values.ts';
import { type Flags, json, lazily, ofCluster, scratch, servers, timeout } from './common.ts';
import { dryRun } from './guards.ts';

const KEEP_CLIENTS_HELP = 'do not suspend the keys of clients, although revoked ones may work again';
const MIGRATE_HELP = `
Stop all servers and mounts first. The old data is kept in before-migration.

  a cluster of ringfs up:   ringfs migrate --data DIR
  on several machines:      ringfs migrate --data DIR --survey ID.survey     for each server
                            ringfs migrate --data DIR --with *.survey        then for each server
  a dump:                   ringfs migrate --dump OLD --out NEW --data DIR

Data of later versions needs no migration.`;

export function addMeta(root: Command) {
  const meta = root.command('meta').description('the metadata as a whole: dump, load, check, recover');
  const dump = ofCluster(
    meta.command('dump'),
    'data directory of a stopped server, or of ringfs up, whose servers are then asked',
  )
    .description('write the metadata of a running cluster or of a stopped server to a file, as of one moment')
    .requiredOption('--out <file>', 'the dump; - is standard output')
    .addOption(servers('servers of a running cluster, as host:port[,host:port...]'))
    .option('--from <id>', 'server that sends its copy; a follower spares the leader (default: the leader)')
    .addOption(timeout('give up looking for the leader after this time'))
    .addOption(json());
  dump.action(lazily(() => import('../commands/meta-dump.ts'), 'runMetaDump'));
  const load = meta
    .command('load')
    .description('make the data directory of a server of a new cluster from a dump')
    .argument('<file>', 'the dump; - is standard input')
    .requiredOption('--data <dir>', 'data directory to make; must be empty or missing')
    .requiredOption('--id <id>', 'name of the server', parseServerId)
    .requiredOption(
      '--peers <list>',
      'all meta servers of the new cluster, as id=host:port,...; the same list for each',
      parsePeers,
    )
    .option(
      '--cluster-id <id>',
      'another name than in the dump; the new cluster cannot use the block nodes of the old one',
    )
    .option('--dry-run', 'only read the dump, and check the directory')
    .option('--beside-blocks', 'the directory has the blocks of this server and no metadata')
    .option('--keep-clients', `${KEEP_CLIENTS_HELP}; the same for each server`)
    .addOption(json());
  load.action(lazily(() => import('../commands/meta.ts'), 'runMetaLoad'));
  const check = meta
    .command('check')
    .description('look for contradictions in the metadata; exit status 1 when there are any')
    .option('--data <dir>', 'data directory of a stopped server')
    .option('--dump <file>', 'a dump; - is standard input')
    .addOption(scratch())
    .addOption(json());
  check.action(lazily(() => import('../commands/meta.ts'), 'runMetaCheck'));
  const recover = meta
    .command('recover')
    .description('continue with one server of a cluster that has lost its majority for good')
    .requiredOption('--data <dir>', 'data directory of the surviving server, which must be stopped')
    .option('--force-new-cluster', 'do it; without this flag, only print the consequences')
    .option('--keep-clients', KEEP_CLIENTS_HELP)
    .addOption(json())
    .addOption(dryRun());
  recover.action(lazily(() => import('../commands/meta.ts'), 'runMetaRecover'));
  return { dump, load, check, recover };
}

export type DumpFlags = Flags<typeof addMeta, 'dump'>;
export type LoadFlags = Flags<typeof addMeta, 'load'>;
export type CheckFlags = Flags<typeof addMeta, 'check'>;
export type RecoverFlags = Flags<typeof addMeta, 'recover'>;

export function addMigrate(root: Command) {
  const migrate = root
    .command('migrate')
    .description('convert data directories and dumps of RingFS 0.1.0 (commit bfeb8cb)')
    .option('--data <dir>', `data directory of a server, or of ringfs up (default: ${DEFAULT_DATA})`)
    .option('--to <dir>', 'write the new data to this empty directory, and leave --data as it is')
    .addOption(
      new Option(
        '--survey <file>',
        'only write what the other servers must know of this one: its metadata and the names of its blocks',
      ).conflicts(['to', 'with', 'without', 'dump', 'out', 'acceptLoss']),
    )
    .option('--with <surveys...>', 'the surveys of all servers of the cluster')
    .option('--without <ids...>', 'servers that are gone for good; the same on each machine')
    .addOption(
      new Option('--dump <file>', 'convert this dump; the blocks are in --data or --with').conflicts([
        'to',
        'without',
      ]),
    )
    .option('--out <file>', 'the converted dump')
    .option('--accept-loss', 'go on although blocks or a majority of the metadata servers are missing')
    .addOption(json())
    .addHelpText('after', MIGRATE_HELP);
  migrate.action(lazily(() => import('../commands/migrate.ts'), 'runMigrate'));
  return { migrate };
}

export type MigrateFlags = Flags<typeof addMigrate, 'migrate'>;
