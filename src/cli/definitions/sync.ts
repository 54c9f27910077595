import type { Command } from 'commander';
import { TRASH_DAYS } from '../../sync/limits.ts';
import { integer } from '../../text/values.ts';
import { type Flags, json, lazily, ofCluster, servers } from './common.ts';
import { guarded } from './guards.ts';
import { takingTreePaths } from './mount-path.ts';

const SYNC_HELP = `
Changes, deletions and new names go both ways. LOCAL and REMOTE are created if they are
missing. The first run merges them and deletes nothing.

If a file was changed on both sides, the cluster's version keeps the name. The local one
stays beside it as "notes (conflict of laptop, 2026-12-23 14.05).txt". If a file was changed
on one side and deleted on the other, the change wins.

What the sync deletes or replaces in LOCAL is kept in LOCAL/.ringfs-sync/trash.
Patterns in .ringfsignore files say what is not synced, as in .gitignore.
Exit status: 0 both sides are equal, 1 something could not be synced, 2 wrong usage.`;

export function addSync(root: Command) {
  const sync = guarded(root.command('sync'), { treePaths: ['remote'] });
  const syncing = ofCluster(takingTreePaths(sync, ([, remote]) => [remote]).addOption(servers()))
    .description('keep a local folder and a directory of the cluster in step, without a mount')
    .argument('<local>', 'local folder')
    .argument('<remote>', 'directory of the cluster, such as /projects')
    .option('--watch', 'go on after each change on either side, until Ctrl-C')
    .option('--dry-run', 'only show what would be done')
    .option('--delete-many', 'accept that most files were deleted on one side')
    .option('--forget-disks', 'accept that a disk inside the folder is gone; its files are fetched again')
    .option(
      '--trash-days <days>',
      'days for which deleted and replaced local files are kept; 0: not at all',
      integer(0, 36_500),
      TRASH_DAYS,
    )
    .option('--verbose', 'show each change')
    .addOption(json())
    .addHelpText('after', SYNC_HELP);
  syncing.action(lazily(() => import('../commands/sync.ts'), 'runSync'));
  root
    .command('conflicts')
    .description('list the files of a synced folder that were changed on both sides')
    .argument('<local>', 'local folder')
    .addOption(json())
    .action(lazily(() => import('../commands/sync.ts'), 'runConflicts'));
  return { syncing };
}

export type SyncFlags = Flags<typeof addSync, 'syncing'>;
