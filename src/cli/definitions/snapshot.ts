import type { Command } from 'commander';
import { SCHEDULE_SECONDS_MAX, SCHEDULE_SECONDS_MIN, SNAPSHOTS_MAX } from '../../core/namespace/limits.ts';
import { parseMinute, parseWeekday, parseZone } from '../../text/time-of-day.ts';
import { duration, integer } from '../../text/values.ts';
import { askingLeader, type Flags, lazily } from './common.ts';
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

export function addSnapshot(root: Command) {
  const snapshot = root
    .command('snapshot')
    .description('snapshots of directories: create, list, restore, delete, schedule')
    .addHelpText('after', SNAPSHOT_HELP);
  const add = (name: string) =>
    askingLeader(snapshot.command(name), 'give up when no server answers for this time');
  const create = takingMountPath(add('create'))
    .description('keep a directory as it is now, with every file that any mount has closed')
    .argument('<path>', 'directory')
    .argument('[name]', 'letters, digits and . _ + - (default: the time)')
    .option('--strict', 'fail if a mount does not send its changes within 10 s; by default it is only named');
  create.action(lazily(() => import('../commands/snapshot.ts'), 'runCreate'));
  add('list')
    .description('show the snapshots, the schedules, and the space that only snapshots use')
    .action(lazily(() => import('../commands/snapshot.ts'), 'runList'));
  const restore = guarded(add('restore'), { paths: ['--to'] })
    .description('bring back a file or a directory')
    .argument('<name>', 'snapshot')
    .argument('[path]', 'below the directory of the snapshot (default: all of it)')
    .option('--to <path>', 'where the copy shall be (default: where the source was)')
    .option('--skip-missing', 'leave out files that a purge has taken; by default they are an error')
    .addHelpText('after', RESTORE_HELP)
    .addOption(dryRun());
  restore.action(lazily(() => import('../commands/snapshot.ts'), 'runRestore'));
  add('delete')
    .description('delete snapshots; what only they have kept becomes garbage')
    .argument('<names...>', 'snapshots')
    .addOption(dryRun())
    .action(lazily(() => import('../commands/snapshot.ts'), 'runDelete'));
  const schedule = guarded(takingMountPath(add('schedule')), { paths: ['path'], durations: ['--every'] })
    .description('let the cluster take a snapshot in each period, and delete the older ones')
    .argument('<path>', 'directory')
    .argument('<name>', 'of the schedule; its snapshots have this name and their time')
    .requiredOption(
      '--every <time>',
      'period, such as 1h or 1d',
      duration(SCHEDULE_SECONDS_MIN, SCHEDULE_SECONDS_MAX),
    )
    .requiredOption('--keep <n>', 'number of snapshots', integer(1, SNAPSHOTS_MAX))
    .option('--at <time>', 'time of day, such as 02:30, for a period of whole days', parseMinute)
    .option('--zone <name>', 'of that time, such as Europe/Berlin (default: that of this machine)', parseZone)
    .option('--on <day>', 'day of the week, for a period of whole weeks (default: monday)', parseWeekday)
    .addOption(dryRun());
  schedule.action(lazily(() => import('../commands/snapshot.ts'), 'runSchedule'));
  add('unschedule')
    .description('end a schedule; its snapshots stay')
    .argument('<name>', 'schedule')
    .addOption(dryRun())
    .action(lazily(() => import('../commands/snapshot.ts'), 'runUnschedule'));
  return { create, restore, schedule };
}

export type CreateFlags = Flags<typeof addSnapshot, 'create'>;
export type RestoreFlags = Flags<typeof addSnapshot, 'restore'>;
export type ScheduleFlags = Flags<typeof addSnapshot, 'schedule'>;
