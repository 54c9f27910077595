import { type Command, InvalidArgumentError } from 'commander';
import { DAY } from '../../base/duration.ts';
import { duration } from '../../text/duration.ts';
import { integer } from '../../text/values.ts';
import { askingLeader, commands, lazily } from './common.ts';
import { ofBucket } from './tier.ts';

const BACKUP_HELP = `
A backup is one moment of a directory, with all content and attributes. Backups in one place share
their blocks. The key of a bucket comes from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or from
~/.aws/credentials. list, verify and prune need no running cluster.
Examples:
  ringfs backup create /mnt/usb/ringfs
  ringfs backup create s3://bucket/prefix --every 1d --keep 14
  ringfs backup restore s3://bucket/prefix
  ringfs backup restore /mnt/usb/ringfs --path /project/main.c --to /project/main.c.old`;

const parseCount = integer(1, 100_000);

function parseName(text: string): string {
  if (/^[0-9a-f]{4,64}$/.test(text)) return text;
  throw new InvalidArgumentError('Write the name that "ringfs backup list" shows.');
}

export function addBackup(root: Command): void {
  const backup = root
    .command('backup')
    .description('backups in a directory or a bucket: create, list, verify, prune, restore')
    .addHelpText('after', BACKUP_HELP);
  const add = (name: string): Command =>
    ofBucket(
      askingLeader(backup.command(name), 'give up when the cluster does not answer for this time'),
    ).argument('<place>', 'a directory of this machine, or s3://BUCKET/PREFIX');
  add('create')
    .description('save one moment of the tree; it sends only what is new')
    .option('--path <dir>', 'the directory of the tree', '/')
    .option('--every <time>', 'go on running, and make a backup in each such period', duration(1, 365 * DAY))
    .option('--keep <n>', 'afterwards delete all but so many backups of this directory', parseCount)
    .option('--adopt', 'go on with the backups of a cluster that this one replaces')
    .action(lazily(commands.backupCreate, (module) => module.runCreate));
  add('list')
    .description('show the backups')
    .action(lazily(commands.backupUpkeep, (module) => module.runList));
  add('verify')
    .description('read all blocks, compare them with their hashes, and name the files that lack any')
    .option('--backup <name>', 'only this one', parseName)
    .option('--fast', 'read the trees, and only look whether the content is there')
    .action(lazily(commands.backupUpkeep, (module) => module.runVerify));
  add('prune')
    .description('delete old backups, and the blocks that only they have')
    .option('--keep <n>', 'the newest so many of each directory stay', parseCount)
    .option(
      '--keep-within <time>',
      'those of this last time stay, and always the newest',
      duration(1, 36_500 * DAY),
    )
    .option('--dry-run', 'only show what would go')
    .action(lazily(commands.backupUpkeep, (module) => module.runPrune));
  add('restore')
    .description('bring back a backup, or one path of it; it replaces nothing')
    .option('--backup <name>', 'which one (default: the newest)', parseName)
    .option('--path <path>', 'a file or a directory, by the path that it had (default: all)')
    .option('--to <path>', 'a new path or an empty directory of the tree (default: the path that it had)')
    .action(lazily(commands.backupRestore, (module) => module.runRestore));
}
