import type { Command } from 'commander';
import { integer } from '../../text/values.ts';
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
