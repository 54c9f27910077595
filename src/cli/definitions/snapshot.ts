import type { Command } from 'commander';
import { SCHEDULE_SECONDS_MAX, SCHEDULE_SECONDS_MIN, SNAPSHOTS_MAX } from '../../core/namespace/limits.ts';
import { duration } from '../../text/duration.ts';
import { integer } from '../../text/values.ts';
import { askingLeader, commands, lazily } from './common.ts';
import { dryRun, guarded } from './guards.ts';
import { takingMountPath } from './mount-path.ts';

const SNAPSHOT_HELP = `
To read a snapshot, use one of these:
  ls DIR/.snapshots/NAME            on a mount, in each directory that the snapshot has
  ringfs mount DIR -o at=NAME
  ringfs get --at NAME PATH         also ls, cat, stat, du and find

Example:
  ringfs snapshot create /project before-upgrade
  ringfs snapshot restore before-upgrade --to /project.old`;

const RESTORE_HELP = `
The copy has the old owners, modes, times, extended attributes and hard links. It shares the stored
blocks, and appears at once when it is complete. Nothing is replaced: name another place with --to,
or use ringfs restore --replace.`;

export function addSnapshot(root: Command): void {
  const snapshot = root
    .command('snapshot')
    .description('snapshots of directories: create, list, restore, delete, schedule')
    .addHelpText('after', SNAPSHOT_HELP);
  const add = (name: string): Command =>
    askingLeader(snapshot.command(name), 'give up when no server answers for this time');
  takingMountPath(add('create'))
    .description('keep a directory as it is now, with every file that any mount has closed')
    .argument('<path>', 'directory')
    .argument('[name]', 'letters, digits and . _ + - (default: the time)')
    .option('--strict', 'fail if a mount does not send its changes within 10 s; by default it is only named')
    .action(lazily(commands.snapshot, (module) => module.runCreate));
  add('list')
    .description('show the snapshots, the schedules, and the space that only snapshots use')
    .action(lazily(commands.snapshot, (module) => module.runList));
  guarded(add('restore'), { paths: ['--to'] })
    .description('bring back a file or a directory')
    .argument('<name>', 'snapshot')
    .argument('[path]', 'below the directory of the snapshot (default: all of it)')
    .option('--to <path>', 'where the copy shall be (default: where the source was)')
    .option('--skip-missing', 'leave out files that a purge has taken; by default they are an error')
    .addHelpText('after', RESTORE_HELP)
    .addOption(dryRun())
    .action(lazily(commands.snapshot, (module) => module.runRestore));
  add('delete')
    .description('delete snapshots; what only they have kept becomes garbage')
    .argument('<names...>', 'snapshots')
    .addOption(dryRun())
    .action(lazily(commands.snapshot, (module) => module.runDelete));
  guarded(takingMountPath(add('schedule')), { paths: ['path'], durations: ['--every'] })
    .description('let the cluster take a snapshot in each period, and delete the older ones')
    .argument('<path>', 'directory')
    .argument('<name>', 'of the schedule; its snapshots have this name and their time')
    .requiredOption(
      '--every <time>',
      'period, such as 1h or 1d',
      duration(SCHEDULE_SECONDS_MIN, SCHEDULE_SECONDS_MAX),
    )
    .requiredOption('--keep <n>', 'number of snapshots', integer(1, SNAPSHOTS_MAX))
    .addOption(dryRun())
    .action(lazily(commands.snapshot, (module) => module.runSchedule));
  add('unschedule')
    .description('end a schedule; its snapshots stay')
    .argument('<name>', 'schedule')
    .addOption(dryRun())
    .action(lazily(commands.snapshot, (module) => module.runUnschedule));
}
