import { type Command, Option } from 'commander';
import { KEEP_SECONDS_MAX } from '../../core/namespace/limits.ts';
import { duration, integer } from '../../text/values.ts';
import { askingLeader, type Flags, lazily } from './common.ts';
import { dryRun, guarded } from './guards.ts';
import { takingMountPath } from './mount-path.ts';

const LIMIT_MAX = 1_000_000;

const WHEN_HELP = `
WHEN is the name of a snapshot, an age such as -2h, a time such as 2026-01-31T17:00 (UTC) or
2026-01-31T18:00+01:00, or a moment such as @1234, as ringfs history shows it.`;

const COPY_HELP = `
The copy has the old owners, modes, times, extended attributes and hard links. It shares the stored
blocks, and appears at once when it is complete.`;

const UNDELETE_HELP = `
A tree comes back as it was before the last run of removals in it, with the directories above it. If
the directory still exists, it gets what was removed, at any depth. Nothing is replaced. Files that
were only moved stay away, and so does the log of a database that has changed since.`;

const KEYLESS_HELP = `
On a mount, this command needs no key. It then has exactly your own rights.`;

const OVER_QUOTA = 'let the copy exceed the quotas of the replaced tree';
const REPLACE = 'if the target exists, rename it to NAME.replaced-TIME in the same step';
const SKIP_MISSING =
  'leave out files whose version history has not kept, or that you may not read; by default they are an error';
const PURGE_HELP = `
Delete or replace the file first: a purge leaves the present alone. It forgets the versions of all
files that had this path, or were below it, in history and in snapshots. It cannot be undone, so it
shows what it would do and asks.

The names of these files stay: in listings of the past, and in what ringfs watch --since tells, with
the time and the author of each change. They go with the history and the snapshots of that time.

On a mount without a key, or with a person's key, it takes only the versions that belong to you,
and none that a snapshot has. The path may then be a directory that exists.

With --wait, which needs the key of the cluster, it then does what ringfs gc --erase does. That can
take long, and it ends the grace period of all deleted data: older dumps lose these files.

Exit status: 0 done, 1 it failed or a part remains, 2 wrong usage.

Example:
  ringfs rm /project/.env && ringfs purge /project/.env --wait`;

const LENIENT = 'ignore small copies and earlier paths, and also purge changes after the plan';
const RETENTION_HELP = `
A retention holds for a directory and all below it, down to the next directory with one. A new
cluster keeps a day for /.

Examples:
  ringfs retention set / 7d
  ringfs retention set /scratch off --force`;

const FORCE_HELP = 'even if the time gets shorter; the older past is deleted';
const WATCH_HELP = `
Shows each change at and below PATH, of all machines, in order, about a second after it was made.
It goes on after a lost connection and after a change of the leader. The cluster must keep history.

At its end it tells a cursor, and with --json each line has one. --since goes on from there. A cursor
that history does not reach any more is an error: no change is ever left out.`;

export function addHistory(root: Command) {
  const add = <Usage extends string>(usage: Usage, description: string, ...help: string[]) =>
    takingMountPath(
      askingLeader(root.command(usage), 'give up when no server answers for this time')
        .description(description)
        .addHelpText('after', help.join('\n')),
    );
  const history = add(
    'history <path>',
    'list the versions of a file, and what a directory has lost',
    KEYLESS_HELP,
  ).option('-n, --limit <n>', 'lines of each list (default: 50)', integer(1, LIMIT_MAX));
  history.action(lazily(() => import('../commands/history/history.ts'), 'runHistory'));
  const diff = add(
    'diff <path>',
    'show what was added, removed, changed and renamed between two times',
    WHEN_HELP,
    KEYLESS_HELP,
  )
    .requiredOption('--from <when>', 'the first time')
    .option('--to <when>', 'the second time (default: the present)');
  diff.action(lazily(() => import('../commands/history/diff.ts'), 'runDiff'));
  const restore = guarded(
    add('restore <path>', 'bring back a file or a directory as it was', COPY_HELP, WHEN_HELP, KEYLESS_HELP),
    {
      paths: ['path', '--to'],
      waives: OVER_QUOTA,
    },
  )
    .requiredOption('--at <when>', 'a snapshot or a time')
    .option('--to <path>', 'where the copy shall be (default: where the source was)')
    .option('--replace', REPLACE)
    .option('--skip-missing', SKIP_MISSING)
    .addOption(dryRun());
  restore.action(lazily(() => import('../commands/history/restore.ts'), 'runRestore'));
  const undelete = guarded(
    add(
      'undelete <path>',
      'bring back a deleted file, or what rm -r has removed',
      UNDELETE_HELP,
      WHEN_HELP,
      KEYLESS_HELP,
    ),
    { paths: ['path'] },
  )
    .option('--at <when>', 'bring back what was there at this time')
    .option('--all', 'also copy files that were only moved, and outdated logs of databases')
    .option('--skip-missing', SKIP_MISSING)
    .addOption(dryRun());
  undelete.action(lazily(() => import('../commands/history/restore.ts'), 'runUndelete'));
  const clone = guarded(
    add('clone <source> <target>', 'copy a file or a directory as it is at one moment', COPY_HELP),
    {
      paths: ['source', 'target'],
      waives: OVER_QUOTA,
    },
  )
    .option('--replace', REPLACE)
    .addOption(dryRun());
  clone.action(lazily(() => import('../commands/history/restore.ts'), 'runClone'));
  return { history, diff, restore, undelete, clone };
}

export type HistoryFlags = Flags<typeof addHistory, 'history'>;
export type DiffFlags = Flags<typeof addHistory, 'diff'>;
export type RestoreFlags = Flags<typeof addHistory, 'restore'>;
export type UndeleteFlags = Flags<typeof addHistory, 'undelete'>;
export type CloneFlags = Flags<typeof addHistory, 'clone'>;

export function addPurge(root: Command) {
  const purge = askingLeader(
    takingMountPath(guarded(root.command('purge'), { paths: ['path'], waives: LENIENT })),
    'give up when no server answers for this time',
  )
    .description('forget the whole past of a file or a tree, for a secret that must go')
    .argument('<path>', 'file or directory')
    .option('--wait', 'also erase its bytes from the files of all servers')
    .option('-y, --yes', 'do not ask')
    .addOption(new Option('--dry-run', 'only show the plan').conflicts('yes'))
    .addHelpText('after', PURGE_HELP);
  purge.action(lazily(() => import('../commands/purge.ts'), 'runPurge'));
  return { purge };
}

export type PurgeFlags = Flags<typeof addPurge, 'purge'>;

/** Seconds. */
export const parseKeep = (text: string): number =>
  text.trim().toLowerCase() === 'off' ? 0 : duration(0, KEEP_SECONDS_MAX)(text);

export function addRetention(root: Command) {
  const retention = root
    .command('retention')
    .description('for how long the past of directories is kept: list, set, unset')
    .addHelpText('after', RETENTION_HELP);
  const add = (name: string) =>
    askingLeader(retention.command(name), 'give up when no server answers for this time');
  add('list')
    .description('show the retentions, and what history holds')
    .action(lazily(() => import('../commands/retention.ts'), 'runList'));
  const set = guarded(takingMountPath(add('set')), { paths: ['path'], durations: ['time'] })
    .description('keep the past of a directory for this time')
    .argument('<path>', 'directory')
    .argument('<time>', 'such as 36h or 30d; or off', parseKeep)
    .option('--force', FORCE_HELP)
    .addOption(dryRun());
  set.action(lazily(() => import('../commands/retention.ts'), 'runSet'));
  guarded(takingMountPath(add('unset')), { paths: ['path'] })
    .description('let the retention above a directory hold for it again')
    .argument('<path>', 'directory')
    .option('--force', FORCE_HELP)
    .addOption(dryRun())
    .action(lazily(() => import('../commands/retention.ts'), 'runUnset'));
  return { set };
}

export type ChangeFlags = Flags<typeof addRetention, 'set'>;

export function addWatch(root: Command) {
  const watch = askingLeader(
    takingMountPath(root.command('watch')),
    'with --once, give up when no server answers for this time',
  )
    .description('show the changes of files as they are made')
    .argument('<path>', 'directory or file of the cluster, such as /projects')
    .option('--since <cursor>', 'begin after this cursor, and not now')
    .option('--once', 'show the changes up to now, and end')
    .addHelpText('after', WATCH_HELP);
  watch.action(lazily(() => import('../commands/files/watch.ts'), 'runWatch'));
  return { watch };
}

export type WatchFlags = Flags<typeof addWatch, 'watch'>;
