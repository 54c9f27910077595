import { type Command, Option } from 'commander';
import { askingLeader, type Flags, lazily } from './common.ts';
import { guarded } from './guards.ts';
import { takingMountPath } from './mount-path.ts';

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
