import type { Command } from 'commander';
import { askingLeader, type Flags, lazily } from './common.ts';
import { takingMountPath } from './mount-path.ts';

const WATCH_HELP = `
Shows each change at and below PATH, of all machines, in order, about a second after it was made.
It goes on after a lost connection and after a change of the leader. The cluster must keep history.

At its end it tells a cursor, and with --json each line has one. --since goes on from there. A cursor
that history does not reach any more is an error: no change is ever left out.`;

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
