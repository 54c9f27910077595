import { type Command, InvalidArgumentError, Option } from 'commander';
import { DAY } from '../../base/duration.ts';
import { READABLE_CLASSES } from '../../io/objects/s3-warnings.ts';
import { duration, integer } from '../../text/values.ts';
import { askingLeader, type Flags, lazily, sharedOptions } from './common.ts';
import { dryRun, guarded } from './guards.ts';
import { pathOption, takingTreePaths } from './mount-path.ts';
import { ofBucket } from './tier.ts';

const BACKUP_HELP = `
A backup is one moment of a directory, with all content and attributes. Backups in one place share
their blocks. The key, region and endpoint of a bucket are found as the aws command finds them.
Only create and restore need a running cluster.
Examples:
  ringfs backup create /mnt/usb/ringfs               # the first one
  ringfs backup create /mnt/usb/ringfs --existing    # fails if the disk is not mounted
  ringfs backup create s3://bucket/prefix --every 1d --keep 14
  ringfs backup ls -l s3://bucket/prefix /project
  ringfs backup restore s3://bucket/prefix
  ringfs backup restore /mnt/usb/ringfs --path /project/main.c --to /project/main.c.old`;

const RETRY_SECONDS_DEFAULT = 120;

const parseCount = integer(1, 100_000);

function parseName(text: string): string {
  if (/^[0-9a-f]{4,64}$/.test(text)) return text;
  throw new InvalidArgumentError('Write the name that "ringfs backup list" shows.');
}

/** The options of a command that writes to a bucket. */
const writing = sharedOptions((command) =>
  command
    .addOption(new Option('--storage-class <name>', 'of large objects in a bucket').choices(READABLE_CLASSES))
    .addOption(new Option('--sse <kind>', 'server-side encryption').choices(['AES256', 'aws:kms']))
    .addOption(new Option('--sse-kms-key-id <id>', 'the key for aws:kms').implies({ sse: 'aws:kms' })),
);

const add = (backup: Command, name: string) =>
  ofBucket(askingLeader(backup.command(name), 'give up when the cluster does not answer for this time'))
    .argument('<place>', 'a directory of this machine, or s3://BUCKET/PREFIX')
    .option(
      '--retry-for <time>',
      'wait so long for a bucket that is busy or has stopped answering',
      duration(0, DAY),
      RETRY_SECONDS_DEFAULT,
    )
    .option('--scratch <dir>', 'for the index of a large place (default: TMPDIR, or else /var/tmp)')
    .hook('preAction', async () => (await import('../commands/backup/session.ts')).adoptBackupMemory());

export function addBackup(root: Command) {
  const backup = root
    .command('backup')
    .description('backups in a directory or a bucket: create, list, ls, verify, repair, prune, restore')
    .addHelpText('after', BACKUP_HELP);
  const create = takingTreePaths(writing(add(backup, 'create')), pathOption)
    .description('save one moment of the tree; it sends only what is new')
    .option('--path <dir>', 'the directory of the tree', '/')
    .option('--every <time>', 'go on running, and make a backup in each such period', duration(1, 365 * DAY))
    .option('--keep <n>', 'afterwards delete all but so many backups of this directory', parseCount)
    .option('--adopt', 'go on with the backups of a cluster that this one replaces, or after a move')
    .option('--existing', 'fail if the place has no backups yet, as on a disk that is not mounted')
    .option('--allow-stale', 'also save a standby that is far behind its source')
    .option('--force', 'write below a mount point without its disk, and prune as prune --force does')
    .addOption(dryRun().conflicts('every'));
  let everyLacksUnit = false;
  create.on('option:every', (text: string) => {
    everyLacksUnit = /^\d+$/.test(text.trim());
  });
  create.action(async (place, flags) =>
    (await import('../commands/backup/create.ts')).runCreate(place, flags, everyLacksUnit),
  );
  addUpkeep(backup);
  addReading(backup);
  return { create };
}

export type CreateFlags = Flags<typeof addBackup, 'create'>;

function addUpkeep(backup: Command) {
  const list = add(backup, 'list').description('show the backups');
  list.action(lazily(() => import('../commands/backup/upkeep.ts'), 'runList'));
  const verify = writing(add(backup, 'verify'))
    .description('read all blocks, compare them with their hashes, and name the files that lack any')
    .option('--backup <name>', 'only this one', parseName)
    .option('--fast', 'read the trees, and only look whether the content is there');
  verify.action(lazily(() => import('../commands/backup/upkeep.ts'), 'runVerify'));
  const repair = writing(add(backup, 'repair'))
    .description('rebuild damaged or lost indexes from the bundles, and give up missing backups')
    .addOption(dryRun());
  repair.action(lazily(() => import('../commands/backup/upkeep.ts'), 'runRepair'));
  const prune = guarded(writing(add(backup, 'prune')), { durations: ['--keep-within'] })
    .description('delete old backups, and the blocks that only they have')
    .option('--keep <n>', 'the newest so many of each directory stay', parseCount)
    .option(
      '--keep-within <time>',
      'the newest stays, and those of this time before it',
      duration(1, 36_500 * DAY),
    )
    .addOption(dryRun())
    .option('--force', 'also where the later backups are empty, incomplete, damaged or of another cluster');
  prune.action(lazily(() => import('../commands/backup/upkeep.ts'), 'runPrune'));
  return { list, verify, repair, prune };
}

/** Those that name the place of the backups. */
export type PlaceFlags = Flags<typeof addUpkeep, 'list'>;
export type RepairFlags = Flags<typeof addUpkeep, 'repair'>;
export type VerifyFlags = Flags<typeof addUpkeep, 'verify'>;
export type PruneFlags = Flags<typeof addUpkeep, 'prune'>;

function addReading(backup: Command) {
  const ls = takingTreePaths(add(backup, 'ls'), ([, path]) => [path], { connects: false })
    .description('show the files of a backup')
    .argument('[path]', 'a file or a directory, by the path that it had (default: each saved directory)')
    .option('--backup <name>', 'which one (default: the newest)', parseName)
    .option('-l, --long', 'with mode, owner, size and time')
    .option('-R, --recursive', 'all below the directory');
  ls.action(lazily(() => import('../commands/backup/ls.ts'), 'runLs'));
  const restore = guarded(add(backup, 'restore'), { treePaths: ['--path', '--to'] })
    .description('bring back a backup, or one path of it; it replaces nothing')
    .option('--backup <name>', 'which one (default: the newest)', parseName)
    .option('--path <path>', 'a file or a directory, by the path that it had (default: all)')
    .option('--to <path>', 'a new path or an empty directory of the tree (default: the path that it had)')
    .addOption(dryRun())
    .option('--stop-at-damage', 'restore nothing if a file is damaged, instead of all other files');
  takingTreePaths(restore, (_, { path, to }) => [path, to]).action(
    lazily(() => import('../commands/backup/restore.ts'), 'runRestore'),
  );
  return { ls, restore };
}

export type BackupLsFlags = Flags<typeof addReading, 'ls'>;
export type RestoreFlags = Flags<typeof addReading, 'restore'>;
