import { Command, CommanderError, type CommandUnknownOpts } from 'commander';
import { MountError } from '../../mount/mount-point.ts';
import { reportToParent } from '../daemon/local-cluster/ringfs-child.ts';
import { packageFolder, readManifest } from '../daemon/package-manifest.ts';
import { UserDatabaseError } from '../io/os/owner-names.ts';
import { KeyError } from '../io/tls/key-error.ts';
import { disabledSwitches, UnknownSwitchError } from '../io/unstable/switches.ts';
import { CliError } from '../text/cli-error.ts';
import { OutputClosedError } from '../text/output.ts';
import { guardTerminal, printableLines } from '../text/terminal-text.ts';
import { addClient, addInvite, addKey, addLink } from './definitions/access.ts';
import { addCluster, addNode, addStatus } from './definitions/administration.ts';
import { addAlert } from './definitions/alerts.ts';
import { addBackup } from './definitions/backup.ts';
import { CLUSTER_HELP, chooseCluster, withCommandFirst } from './definitions/cluster-options.ts';
import { addCompletion, addDiagnosis, addInspection, addVersion } from './definitions/diagnosis.ts';
import { addFiles } from './definitions/files.ts';
import { addGateway } from './definitions/gateway.ts';
import { addHistory, addPurge, addRetention, addWatch } from './definitions/history.ts';
import { expandHomeIn, expandHomeInKeyVariable, withDashes } from './definitions/lenient.ts';
import { addLogin } from './definitions/login.ts';
import { addMeta, addMigrate } from './definitions/meta.ts';
import { addMirror } from './definitions/mirror.ts';
import { addMount } from './definitions/mount.ts';
import { checkTreePaths } from './definitions/mount-path.ts';
import { addQuota } from './definitions/quota.ts';
import { addDisk, addServer } from './definitions/server.ts';
import { addSetup } from './definitions/setup.ts';
import { addSnapshot } from './definitions/snapshot.ts';
import { addMcp, addSync } from './definitions/sync.ts';
import { addTier } from './definitions/tier.ts';
import { addUp } from './definitions/up.ts';
import { addCsi, addVolume } from './definitions/volume.ts';

/** As if SIGPIPE had ended the process, like other programs in a pipeline. */
export const OUTPUT_CLOSED = 141;
/** The headings of `ringfs --help`, and the commands below each. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  'Set up this machine:': ['init', 'join', 'leave', 'readdress', 'install'],
  'Start and mount:': ['up', 'down', 'mount', 'umount', 'warmup'],
  'Files, without a mount:': [
    'ls',
    'cat',
    'stat',
    'info',
    'put',
    'get',
    'cp',
    'mv',
    'rm',
    'mkdir',
    'chown',
    'chmod',
    'du',
    'find',
    'watch',
  ],
  'The past:': ['history', 'diff', 'undelete', 'restore', 'clone', 'snapshot', 'retention', 'purge'],
  'Folders and other programs:': ['sync', 'conflicts', 'mcp'],
  'Containers:': ['volume', 'csi'],
  'Watch and diagnose:': [
    'status',
    'alert',
    'top',
    'usage',
    'doctor',
    'bench',
    'sessions',
    'profile',
    'debug',
  ],
  'Run a cluster:': [
    'server',
    'invite',
    'cluster',
    'node',
    'disk',
    'tier',
    'key',
    'client',
    'gateway',
    'login',
    'link',
    'quota',
  ],
  'Against disasters:': ['backup', 'mirror'],
  'Maintain and repair:': ['evict', 'gc', 'fsck', 'meta', 'migrate'],
  'This program:': ['version', 'completion', 'help'],
};

const withoutPrefix = (message: string): string => message.replace(/^error: /, '');

/** An error of commander, which may quote an argument. Its suggestion becomes a hint. */
const usageText = (text: string): string =>
  printableLines(withoutPrefix(text).trimEnd().replace('\n(Did you mean', '\n  (Did you mean'));

/**
 * The command line of ringfs. Subcommands inherit the settings of the root, which are therefore
 * made first.
 */
export function program(): Command {
  const version = readManifest().version;
  const root = new Command('ringfs')
    .description('A distributed filesystem that you mount as a local directory.')
    .version(version)
    .configureOutput({ outputError: (text, write) => write(`ringfs: ${usageText(text)}\n`) })
    .exitOverride()
    .showHelpAfterError('  add --help to see the usage')
    .addHelpText(
      'after',
      `${CLUSTER_HELP}\n\nringfs COMMAND --help explains a command. Exit status: 0 success, 1 failure, 2 wrong usage.`,
    );
  addSetup(root);
  addUp(root);
  addServer(root, version);
  addMount(root);
  addFiles(root);
  addWatch(root);
  addHistory(root);
  addSnapshot(root);
  addQuota(root);
  addRetention(root);
  addPurge(root);
  addSync(root);
  addStatus(root);
  addDiagnosis(root);
  addInspection(root);
  addAlert(root);
  addCluster(root);
  addNode(root);
  addDisk(root);
  addTier(root);
  addBackup(root);
  addMirror(root);
  addMeta(root);
  addMigrate(root);
  addKey(root);
  addClient(root);
  addLink(root);
  addGateway(root);
  addLogin(root);
  addInvite(root);
  addMcp(root);
  addVolume(root);
  addCsi(root);
  addVersion(root, version);
  addCompletion(root);
  groupCommands(root);
  expandHomeIn(root);
  root.hook('preAction', chooseCluster).hook('preAction', checkTreePaths);
  return root;
}

/** Runs one command line. Returns the exit status: 0 success, 1 failure, 2 wrong usage. */
export async function main(args: readonly string[]): Promise<number> {
  guardTerminal();
  try {
    expandHomeInKeyVariable();
    disabledSwitches(); // refuses a wrong name before any work begins
    const root = program();
    await root.parseAsync(withDashes(root, withCommandFirst(root, args)), { from: 'user' });
    return 0;
  } catch (error) {
    if (error instanceof CommanderError) {
      if (error.exitCode === 0) return 0;
      reportToParent({ error: withoutPrefix(error.message) });
      return 2;
    }
    return report(error);
  }
}

/** A CliError for each failure that the user can correct. */
function explained(thrown: unknown): unknown {
  if (thrown instanceof MountError || thrown instanceof KeyError || thrown instanceof UnknownSwitchError) {
    return new CliError(thrown.message);
  }
  if (thrown instanceof UserDatabaseError) {
    return new CliError(thrown.message, 'check it with: getent passwd NAME');
  }
  if ((thrown as NodeJS.ErrnoException | undefined)?.syscall === 'uv_cwd') {
    return new CliError('the working directory does not exist any more', 'change to another one');
  }
  if (!(thrown instanceof Error) || !thrown.message.includes('locate rocksdb-js native binding')) {
    return thrown;
  }
  return new CliError(
    'the binary of RocksDB is missing: npm skips it on Node.js 20, and with --omit=optional',
    `run: sh ${packageFolder()}/scripts/rocksdb-binary.sh`,
  );
}

function report(thrown: unknown): number {
  if (thrown instanceof OutputClosedError) return OUTPUT_CLOSED;
  const error = explained(thrown);
  if (error instanceof CliError) {
    const hint = error.hint === undefined ? '' : `\n  ${error.hint}`;
    process.stderr.write(`ringfs: ${printableLines(error.message + hint)}\n`);
    reportToParent({ error: error.message, ...(error.hint === undefined ? {} : { hint: error.hint }) });
    return error.exitCode;
  }
  const detail = error instanceof Error ? (error.stack ?? error.message) : String(error);
  process.stderr.write(`ringfs: unexpected failure: ${printableLines(detail)}\n`);
  reportToParent({ error: error instanceof Error ? error.message : String(error) });
  return 1;
}

/** Puts each command of `root` into its group. Commander lists them in the order of `commands`. */
function groupCommands(root: CommandUnknownOpts): void {
  const order = Object.values(GROUPS).flat();
  for (const [heading, names] of Object.entries(GROUPS)) {
    for (const command of root.commands) if (names.includes(command.name())) command.helpGroup(heading);
    if (names.includes('help')) {
      root.commandsGroup(heading).helpCommand('help [command]', 'explain a command');
    }
  }
  (root.commands as CommandUnknownOpts[]).sort((a, b) => order.indexOf(a.name()) - order.indexOf(b.name()));
  root.configureHelp({ subcommandTerm: (command) => command.name() });
}
