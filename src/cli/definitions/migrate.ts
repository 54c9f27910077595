import { type Command, Option } from 'commander';
import { DEFAULT_DATA } from '../../admin/discovery/cluster-choice.ts';
import { type Flags, json, lazily } from './common.ts';

const HELP = `
Stop all servers and mounts first. The old data is kept in before-migration.

  a cluster of ringfs up:   ringfs migrate --data DIR
  on several machines:      ringfs migrate --data DIR --survey ID.survey     for each server
                            ringfs migrate --data DIR --with *.survey        then for each server
  a dump:                   ringfs migrate --dump OLD --out NEW --data DIR

Data of later versions needs no migration.`;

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
    .addHelpText('after', HELP);
  migrate.action(lazily(() => import('../commands/migrate.ts'), 'runMigrate'));
  return { migrate };
}

export type MigrateFlags = Flags<typeof addMigrate, 'migrate'>;
