import type { Command } from 'commander';
import { DEFAULT_DATA } from '../../admin/discovery/cluster-choice.ts';
import { LOCAL_USERS_FLAG, LOCAL_USERS_HELP, parseLocalUsers } from '../../daemon/gateway/local-users.ts';
import { TRASH_DAYS } from '../../sync/limits.ts';
import { KEY_VARIABLE } from '../../text/settings.ts';
import { integer, parseAddress, parseAddresses } from '../../text/values.ts';
import { type Flags, json, key, lazily, ofCluster, SERVERS_HELP, servers } from './common.ts';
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
const MCP_HELP = `
The server speaks over standard input and output, or with --listen over HTTP at /mcp.
Other users and other machines need a token, from --token-file or RINGFS_MCP_TOKEN.
For other machines, the server also needs a certificate.

Example for the configuration of a client:
  "ringfs": { "command": "ringfs", "args": ["mcp", "10.0.0.1:7400", "--root", "/projects"] }`;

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

export function addMcp(root: Command): void {
  // Configurations of MCP clients name a limited key in the variable. It must not lose against the
  // key of the administrator in a data directory.
  const keyOption = key().env(KEY_VARIABLE);
  const mcp = root
    .command('mcp')
    .option(
      '--data <dir>',
      `data directory of ringfs up (default: ${DEFAULT_DATA}, else the mount of this directory)`,
    )
    .addOption(servers())
    .addOption(keyOption)
    .description('give a folder to programs that speak the Model Context Protocol')
    .argument('[addresses]', SERVERS_HELP, parseAddresses)
    .option('--root <folder>', 'folder of the cluster; nothing outside of it can be reached', '/')
    .option('--read-only', 'offer no tool that changes files')
    .option('--listen <host:port>', 'serve HTTP instead of standard input and output', parseAddress)
    .option('--token-file <file>', 'file with the token that HTTP clients must send')
    .option(LOCAL_USERS_FLAG, LOCAL_USERS_HELP, parseLocalUsers)
    .option('--http-cert <file>', 'certificate of HTTPS, as PEM (default: HTTP)')
    .option('--http-key <file>', 'private key of that certificate, as PEM')
    .option('--insecure', 'serve other machines without TLS, as behind a proxy; the token stays needed')
    .option('--scenarios', 'offer tools that break servers, to learn from it; only for ringfs up')
    .addHelpText('after', MCP_HELP);
  takingTreePaths(mcp, (_, flags) => [flags.root], { connects: false }).action(
    lazily(() => import('../../daemon/mcp-process.ts'), 'runMcp'),
  );
}
