import type { CommandUnknownOpts } from 'commander';

/** The headings of `ringfs --help`, and the commands below each. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  'Set up this machine:': ['init', 'join', 'leave', 'install'],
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
  'Watch and diagnose:': ['status', 'top', 'usage', 'doctor', 'bench', 'sessions', 'profile', 'debug'],
  'Run a cluster:': ['server', 'invite', 'cluster', 'node', 'disk', 'tier', 'key', 'client', 'link', 'quota'],
  'Against disasters:': ['backup', 'mirror'],
  'Maintain and repair:': ['evict', 'gc', 'fsck', 'meta', 'migrate'],
  'This program:': ['version', 'completion', 'help'],
};

/** Puts each command of `root` into its group. Commander lists them in the order of `commands`. */
export function groupCommands(root: CommandUnknownOpts): void {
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
