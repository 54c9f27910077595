import type { Command } from 'commander';
import { KEEP_SECONDS_MAX } from '../../core/namespace/limits.ts';
import { duration } from '../../text/duration.ts';
import { askingLeader, type Flags, lazily } from './common.ts';
import { dryRun, guarded } from './guards.ts';
import { takingMountPath } from './mount-path.ts';

const RETENTION_HELP = `
A retention holds for a directory and all below it, down to the next directory with one. A new
cluster keeps a day for /.

Examples:
  ringfs retention set / 7d
  ringfs retention set /scratch off --force`;

const FORCE_HELP = 'even if the time gets shorter; the older past is deleted';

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
