import { type Command, Option } from 'commander';
import { integer, parseOctalMode } from '../../text/values.ts';
import { parseAge, parseSizeTest, parseType } from '../commands/files/find-tests.ts';
import { askingLeader, type Flags, lazily, sharedOptions } from './common.ts';
import { dryRun } from './guards.ts';
import { type TreePathsOf, takingTreePaths } from './mount-path.ts';

/** Files that are copied at the same time. More only compete for the same disks. */
const JOBS_MAX = 256;
const JOBS_DEFAULT = 8;
const DEPTH_MAX = 10_000;

const PATHS_HELP = `
Paths are those of the RingFS tree: / is its root, and a and /a are the same. No mount is needed.
A path that means another file on a mount of this machine is refused; //a is always /a of the tree.`;

const COPY_HELP = `
A directory is copied with everything below it, with modes, times and symbolic links. If the target
is an existing directory, the source goes into it. Files that the target has already, with the same
size and time, are left out: after an interruption, the same command goes on.`;

const FIND_HELP = `
Tests have the words of find(1) and may begin with one dash, as in: ringfs find / -name '*.log' -size +1M`;

const CHOWN_HELP = `
The owner is USER, USER:GROUP or :GROUP, as numbers or as names that this machine knows.
  ringfs chown -R 1001:1001 /home/alice`;

const CHMOD_HELP = `
The mode is octal, or changes as for chmod(1). X adds x only to directories and programs.
  ringfs chmod 750 /teams/red
  ringfs chmod -R g+rwX,o= /teams/red`;

/** A mode such as -w, which looks like an option. */
const TAKING_MODE = /^-[rwxXst][-+=,ugoarwxXst]*$/;

/** Words of find(1), which begin with one dash. */
const FIND_WORDS = /^-(name|iname|type|size|newer|mtime|mmin|empty|maxdepth|print0)$/;

/** Without a path, these commands show the root, and their namesakes the current directory. */
const orHere = (operands: string[]): string[] => (operands.length === 0 ? ['.'] : operands);

/** The commands whose operands are not just their paths of the tree. */
const TREE_PATHS: Readonly<
  Record<string, TreePathsOf<{ readonly newer?: string; readonly timeout: number }>>
> = {
  ls: orHere,
  du: orHere,
  find: (operands, { newer }) => [...orHere(operands), newer],
  put: (operands) => operands.slice(-1),
  get: (operands) => (operands.length === 1 ? operands : operands.slice(0, -1)),
  chown: (operands) => operands.slice(1),
  chmod: (operands) => operands.slice(1),
};

function add<Usage extends string>(root: Command, usage: Usage, description: string, help = PATHS_HELP) {
  const command = askingLeader(root.command(usage), 'give up when no server answers for this time');
  return takingTreePaths(command, TREE_PATHS[command.name()] ?? ((operands) => operands))
    .description(description)
    .addHelpText('after', help);
}

export function addFiles(root: Command): void {
  addReading(root);
  addCopying(root);
  addChanging(root);
  addAttributes(root);
  addSearching(root);
}

/** For the commands that change nothing in the cluster. */
const at = () =>
  new Option(
    '--at <when>',
    'read the past: a time such as -2h or 2026-01-31T17:00 (UTC), or a snapshot, at whose directory paths then begin',
  );

/** -h means human-readable sizes, as in ls(1) and du(1). */
const withSizes = sharedOptions((command) =>
  command.helpOption('--help', 'display help for command').option('-h, --human', 'sizes such as 1.5M'),
);

function addReading(root: Command) {
  const ls = withSizes(add(root, 'ls [paths...]', 'list files and directories of the cluster'))
    .option('-l, --long', 'with mode, owner, size and time')
    .option('-a, --all', 'also names that begin with a dot')
    .option('-R, --recursive', 'everything below, with its path')
    .option('-d, --directory', 'a directory itself, not its entries')
    .addOption(at());
  ls.action(lazily(() => import('../commands/files/ls.ts'), 'runLs'));
  add(root, 'cat <paths...>', 'write files to standard output')
    .addOption(at())
    .action(lazily(() => import('../commands/files/stat.ts'), 'runCat'));
  const stat = add(root, 'stat <paths...>', 'show the attributes of files')
    .option('-L, --dereference', 'follow symbolic links')
    .addOption(at());
  stat.action(lazily(() => import('../commands/files/stat.ts'), 'runStat'));
  const info = add(
    root,
    'info <paths...>',
    'show what the cluster knows of a file: extents, blocks, and who has the copies',
  )
    .option('-a, --all', 'all extents of a long file')
    .addOption(at());
  info.action(lazily(() => import('../commands/files/info.ts'), 'runInfo'));
  return { ls, stat, info };
}

export type LsFlags = Flags<typeof addReading, 'ls'>;
export type StatFlags = Flags<typeof addReading, 'stat'>;
export type InfoFlags = Flags<typeof addReading, 'info'>;

function addCopying(root: Command) {
  const copying = <Usage extends string>(usage: Usage, description: string) =>
    add(root, usage, description, COPY_HELP).option(
      '-j, --jobs <n>',
      'files to copy at the same time',
      integer(1, JOBS_MAX),
      JOBS_DEFAULT,
    );
  const put = copying(
    'put <source> <paths...>',
    'copy local files and directories into the cluster; - is standard input',
  ).usage('[options] <local...> <target>');
  put.action(lazily(() => import('../commands/files/put.ts'), 'runPut'));
  copying('get <source> [paths...]', 'copy files and directories of the cluster to this machine')
    .usage('[options] <source...> [local]')
    .addOption(at())
    .action(lazily(() => import('../commands/files/get.ts'), 'runGet'));
  const cp = copying('cp <source> <paths...>', 'copy within the cluster; the copies share the stored blocks')
    .usage('[options] <source...> <target>')
    .option('-r, --recursive', 'copy directories with their content');
  cp.action(lazily(() => import('../commands/files/cp.ts'), 'runCp'));
  return { put, cp };
}

export type TransferFlags = Flags<typeof addCopying, 'put'>;
export type CpFlags = Flags<typeof addCopying, 'cp'>;

function addChanging(root: Command) {
  const mv = add(root, 'mv <source> <paths...>', 'rename or move; each rename is atomic')
    .usage('[options] <source...> <target>')
    .option('-n, --no-clobber', 'fail if the target exists');
  mv.action(lazily(() => import('../commands/files/names.ts'), 'runMv'));
  const rm = add(root, 'rm <paths...>', 'remove files')
    .option('-r, --recursive', 'remove directories with their content')
    .option('-f, --force', 'ignore missing files')
    .option('-v, --verbose', 'show what was removed')
    .addOption(dryRun());
  rm.action(lazily(() => import('../commands/files/names.ts'), 'runRm'));
  const mkdir = add(root, 'mkdir <paths...>', 'make directories')
    .option('-p, --parents', 'also missing parents; accept an existing directory')
    .option('-m, --mode <mode>', 'permissions, such as 750', parseOctalMode);
  mkdir.action(lazily(() => import('../commands/files/names.ts'), 'runMkdir'));
  return { mv, rm, mkdir };
}

export type MvFlags = Flags<typeof addChanging, 'mv'>;
export type RmFlags = Flags<typeof addChanging, 'rm'>;
export type MkdirFlags = Flags<typeof addChanging, 'mkdir'>;

function addAttributes(root: Command) {
  const changing = <Usage extends string>(usage: Usage, description: string, help: string) =>
    add(root, usage, description, `${PATHS_HELP}\n${help}`)
      .option('-R, --recursive', 'also everything below; no symbolic link is followed')
      .option('--no-preserve-root', 'let -R change the whole tree')
      .option('-v, --verbose', 'show what was changed')
      .addOption(dryRun());
  const chown = changing('chown <owner> <paths...>', 'change the owner and the group of files', CHOWN_HELP)
    .helpOption('--help', 'display help for command')
    .option('-h, --no-dereference', 'change a symbolic link, and not its target');
  chown.action(lazily(() => import('../commands/files/change-attributes.ts'), 'runChown'));
  const chmod = changing('chmod <mode> <paths...>', 'change the permissions of files', CHMOD_HELP);
  chmod.action(lazily(() => import('../commands/files/change-attributes.ts'), 'runChmod'));
  const parse = chmod.parseOptions.bind(chmod);
  chmod.parseOptions = (args) => {
    // Only the first operand is the mode. The clause + changes nothing.
    const mode = args.findIndex(
      (arg) => TAKING_MODE.test(arg) || arg === '--' || /^[0-7]+$|^[ugoa]*[+=]|^[ugoa]+-/.test(arg),
    );
    return parse(args.map((arg, i) => (i === mode && TAKING_MODE.test(arg) ? `+,${arg}` : arg)));
  };
  return { chown, chmod };
}

export type ChownFlags = Flags<typeof addAttributes, 'chown'>;
export type ChmodFlags = Flags<typeof addAttributes, 'chmod'>;

function addSearching(root: Command) {
  const du = withSizes(
    add(root, 'du [paths...]', 'add up the space of directories, in KiB and before copies are counted'),
  )
    .option('-s, --summarize', 'only the sum of each path')
    .option('-d, --max-depth <n>', 'only directories up to this depth', integer(0, DEPTH_MAX))
    .option('-a, --all', 'also files')
    .option('--apparent-size', 'sizes of files, with holes')
    .option('-b, --bytes', 'sizes of files, in bytes')
    .addOption(at());
  du.action(lazily(() => import('../commands/files/du.ts'), 'runDu'));
  const find = add(root, 'find [paths...]', 'search for files', `${PATHS_HELP}\n${FIND_HELP}`)
    .option('--name <pattern>', 'name, with *, ? and [...]')
    .option('--iname <pattern>', 'the same, without regard to case')
    .option('--type <letter>', 'f file, d directory, l symbolic link', parseType)
    .option('--size <n>', '+n more than, -n less than; with c, k, M or G', parseSizeTest)
    .option('--newer <path>', 'modified after this file of the tree')
    .option('--mtime <days>', 'modified -n less than, +n more than n days ago', parseAge)
    .option('--mmin <minutes>', 'the same in minutes', parseAge)
    .option('--user <user>', 'owned by this user, as a name or a number')
    .option('--empty', 'empty files and directories')
    .option('--maxdepth <n>', 'levels below the path', integer(0, DEPTH_MAX))
    .option('--print0', 'end each path with a zero byte, for xargs -0')
    .addOption(at());
  find.action(lazily(() => import('../commands/files/find.ts'), 'runFind'));
  const parse = find.parseOptions.bind(find);
  find.parseOptions = (args) => parse(args.map((arg) => arg.replace(FIND_WORDS, '--$1')));
  return { du, find };
}

export type DuFlags = Flags<typeof addSearching, 'du'>;
export type FindFlags = Flags<typeof addSearching, 'find'>;
