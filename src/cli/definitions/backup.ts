import { type Command, InvalidArgumentError, Option } from 'commander';
import { DAY } from '../../base/duration.ts';
import { BACKUP_KEEP_MAX, SCHEDULE_DEFAULTS, VERIFY_PARTS_MAX } from '../../core/rules/backup-schedules.ts';
import { READABLE_CLASSES } from '../../io/objects/s3-warnings.ts';
import { BACKUP_PASSWORD_VARIABLE } from '../../text/settings.ts';
import { parseMinute, parseZone } from '../../text/time-of-day.ts';
import { duration, integer } from '../../text/values.ts';
import { askingLeader, type Flags, lazily, sharedOptions } from './common.ts';
import { dryRun, guarded } from './guards.ts';
import { pathOption, takingTreePaths } from './mount-path.ts';
import { ofBucket } from './tier.ts';

const BACKUP_HELP = `
A backup is one moment of a directory, with all content and attributes. Backups in one place share
their blocks. The key, region and endpoint of a bucket are found as the aws command finds them.
The commands list, ls, verify, repair and prune need no running cluster.
A backup of / with the key of the cluster has its settings too: see ringfs init --help.
Examples:
  ringfs backup schedule /backup/ringfs --at 02:30   # the cluster makes one each night
  ringfs backup create /mnt/usb/ringfs               # the first one
  ringfs backup create /mnt/usb/ringfs --existing    # fails if the disk is not mounted
  ringfs backup ls -l s3://bucket/prefix /project
  ringfs backup restore s3://bucket/prefix
  ringfs backup restore /mnt/usb/ringfs --path /project/main.c --to /project/main.c.old`;

export const RETRY_SECONDS_DEFAULT = 120;

const parseCount = integer(1, BACKUP_KEEP_MAX);
const parsePeriods = integer(0, BACKUP_KEEP_MAX);

const ZONE_HELP = 'such as Europe/Berlin (default: that of this machine)';
const keepHelp = (periods: string): string => `the last backup of each of so many ${periods} stays`;

function parsePart(text: string): { readonly number: number; readonly parts: number } {
  const [number = 0, parts = 0] = /^(\d+)\/(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (number >= 1 && number <= parts && parts <= VERIFY_PARTS_MAX) return { number, parts };
  throw new InvalidArgumentError(`Write one of up to ${VERIFY_PARTS_MAX} parts, such as 1/30.`);
}

const rotating = sharedOptions((command) =>
  command
    .option('--keep-daily <n>', keepHelp('days'), parseCount)
    .option('--keep-weekly <n>', keepHelp('weeks'), parseCount)
    .option('--keep-monthly <n>', keepHelp('months'), parseCount)
    .option('--zone <name>', `of those days, ${ZONE_HELP}`, parseZone),
);

export function parseName(text: string): string {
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
    .option(
      '--password-file <file>',
      `encrypts a new place, and opens it (default: ${BACKUP_PASSWORD_VARIABLE})`,
    )
    .addOption(new Option('--scheduled', 'a server runs this command').hideHelp())
    .hook('preAction', async (command) =>
      (await import('../commands/backup/session.ts')).adoptBackupMemory(command.opts().scheduled),
    );

export function addBackup(root: Command) {
  const backup = root
    .command('backup')
    .description(
      'backups in a directory or a bucket: schedule, create, list, ls, verify, repair, prune, restore, take-over',
    )
    .addHelpText('after', BACKUP_HELP);
  addSchedules(backup);
  const create = takingTreePaths(rotating(writing(add(backup, 'create'))), pathOption)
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
  askingLeader(backup.command('take-over'))
    .description('let a cluster from init --restore send the alerts and make the backups of its original')
    .addOption(dryRun())
    .action(lazily(() => import('../commands/backup/take-over.ts'), 'runTakeOver'));
  return { create };
}

export type CreateFlags = Flags<typeof addBackup, 'create'>;

function addSchedules(backup: Command) {
  const { path, keepDaily, keepWeekly, keepMonthly, verifyDays } = SCHEDULE_DEFAULTS;
  const load = () => import('../commands/backup/scheduled.ts');
  const schedule = takingTreePaths(writing(add(backup, 'schedule')), pathOption)
    .description('let the cluster make a backup each day, delete old ones, and verify a part')
    .option('--path <dir>', `the directory of the tree (default: ${path})`)
    .option('--at <time>', 'time of day (default: 02:30)', parseMinute)
    .option('--zone <name>', `of that time, ${ZONE_HELP}`, parseZone)
    .option('--keep-daily <n>', `${keepHelp('days')} (default: ${keepDaily})`, parsePeriods)
    .option('--keep-weekly <n>', `${keepHelp('weeks')} (default: ${keepWeekly})`, parsePeriods)
    .option('--keep-monthly <n>', `${keepHelp('months')} (default: ${keepMonthly})`, parsePeriods)
    .option(
      '--verify-days <n>',
      `read all backups once in so many days, or 0 (default: ${verifyDays})`,
      integer(0, VERIFY_PARTS_MAX),
    )
    .option('--yes', 'also if the rotation deletes backups that the place has')
    .addOption(dryRun())
    .addHelpText('after', '\nIf the place has a schedule, the options that you leave out stay as they are.');
  schedule.action(lazily(() => import('../commands/backup/set-schedule.ts'), 'runSchedule'));
  askingLeader(backup.command('schedules'))
    .description('show the scheduled backups, and how their last runs went')
    .action(lazily(load, 'runSchedules'));
  askingLeader(backup.command('run'), 'give up when the cluster does not answer for this time')
    .description('let the cluster make a scheduled backup now, and wait for it')
    .argument('[place]', 'of the schedule (default: all)')
    .action(lazily(load, 'runNow'));
  askingLeader(backup.command('unschedule'))
    .description('end a schedule; its backups stay')
    .argument('<place>', 'of the schedule')
    .addOption(dryRun())
    .action(lazily(load, 'runUnschedule'));
  return { schedule };
}

export type ScheduleFlags = Flags<typeof addSchedules, 'schedule'>;

function addUpkeep(backup: Command) {
  const list = add(backup, 'list').description('show the backups');
  list.action(lazily(() => import('../commands/backup/upkeep.ts'), 'runList'));
  const verify = writing(add(backup, 'verify'))
    .description('read all blocks, compare them with their hashes, and name the files that lack any')
    .option('--backup <name>', 'only this one', parseName)
    .option('--fast', 'read the trees, and only look whether the content is there')
    .addOption(
      new Option('--part <k/n>', 'read only one of n parts of the content')
        .argParser(parsePart)
        .conflicts('fast'),
    );
  verify.action(lazily(() => import('../commands/backup/upkeep.ts'), 'runVerify'));
  const repair = writing(add(backup, 'repair'))
    .description('rebuild damaged or lost indexes from the bundles, and give up missing backups')
    .addOption(dryRun());
  repair.action(lazily(() => import('../commands/backup/upkeep.ts'), 'runRepair'));
  const prune = guarded(rotating(writing(add(backup, 'prune'))), { durations: ['--keep-within'] })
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
