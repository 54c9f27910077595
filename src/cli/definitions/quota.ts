import { type Command, Option } from 'commander';
import { integer, space } from '../../text/values.ts';
import { askingLeader, type Flags, lazily } from './common.ts';
import { dryRun, guarded } from './guards.ts';
import { takingMountPath } from './mount-path.ts';

const QUOTA_HELP = `
A quota counts content without holes and before copies, and files of every type.
Snapshots and history count for nothing. df shows the tightest quota.
A limit of --default holds for each user but root who has no such limit.

Examples:
  ringfs quota set /teams/red --bytes 500G --files 1000000
  ringfs quota set --user alice --bytes 20G
  ringfs quota set --default --bytes 10G
  ringfs quota set /teams/red --files none
  ringfs quota list`;

const USAGE_HELP = `
The cluster keeps these sums, so no tree is walked. Users and groups count in
all directories, and need the key of the cluster. With a path, only its
subdirectories are shown.

Examples:
  ringfs usage
  ringfs usage /home
  ringfs usage --by user --all`;

/** Commander would turn a value of null into an empty text. */
const orNone =
  (parse: (text: string) => number) =>
  (text: string): number | 'none' =>
    text === 'none' ? text : parse(text);

function addUsage(root: Command) {
  const usage = takingMountPath(
    askingLeader(root.command('usage'), 'give up when no server answers for this time'),
  )
    .description('show who fills the cluster: the largest users, groups and directories')
    .argument('[path]', 'show only the subdirectories of this directory')
    .addOption(new Option('--by <what>', 'show only one table').choices(['user', 'group', 'directory']))
    .addOption(new Option('--sort <what>', 'what comes first').choices(['bytes', 'files']).default('bytes'))
    .option(
      '-n, --top <n>',
      'rows of each table (default: 10, and all with --json)',
      integer(1, Number.MAX_SAFE_INTEGER),
    )
    .addOption(new Option('-a, --all', 'all rows').conflicts('top'))
    .addHelpText('after', USAGE_HELP);
  usage.action(lazily(() => import('../commands/usage.ts'), 'runUsage'));
  return { usage };
}

export type UsageFlags = Flags<typeof addUsage, 'usage'>;

export function addQuota(root: Command) {
  addUsage(root);
  const quota = root
    .command('quota')
    .description('limits of bytes and files for directories, users and groups: set, get, list, remove')
    .addHelpText('after', QUOTA_HELP);
  const add = (name: string) =>
    askingLeader(quota.command(name), 'give up when no server answers for this time');
  const withTarget = (name: string) =>
    takingMountPath(add(name))
      .argument('[path]', 'directory')
      .option('--user <user>', 'in place of a directory: a uid, or a name that this machine knows')
      .option('--group <group>', 'the same for a group')
      .option('--default', 'in place of a directory: the default quota of all users');
  const set = guarded(withTarget('set'), { paths: ['path'] })
    .description('set or change limits; a limit that is not named stays')
    .option('--bytes <size>', 'such as 500G, or none', orNone(space('--bytes')))
    .option(
      '--files <n>',
      'files, directories and links, or none',
      orNone(integer(0, Number.MAX_SAFE_INTEGER)),
    )
    .option('--force', 'accept a limit below the usage; nothing can be added until enough is removed');
  set.action(lazily(() => import('../commands/quota.ts'), 'runSet'));
  const get = withTarget('get').description(
    'show usage and limits, by default those that apply to you here; for a directory also the quotas above it',
  );
  get.action(lazily(() => import('../commands/quota.ts'), 'runGet'));
  add('list')
    .description('show all quotas with their usage')
    .action(lazily(() => import('../commands/quota.ts'), 'runList'));
  const remove = guarded(withTarget('remove'), { paths: ['path'] })
    .description('remove a quota; the files stay')
    .addOption(dryRun());
  remove.action(lazily(() => import('../commands/quota.ts'), 'runRemove'));
  return { set, get, remove };
}

export type SetFlags = Flags<typeof addQuota, 'set'>;
export type TargetFlags = Flags<typeof addQuota, 'get'>;
export type RemoveFlags = Flags<typeof addQuota, 'remove'>;
