import type { Command } from 'commander';
import { DEFAULT_DATA } from '../../admin/discovery/cluster-choice.ts';
import { LOCAL_USERS_FLAG, LOCAL_USERS_HELP, parseLocalUsers } from '../../daemon/gateway/local-users.ts';
import { KEY_VARIABLE } from '../../text/settings.ts';
import { parseAddress, parseAddresses } from '../../text/values.ts';
import { key, lazily, SERVERS_HELP, servers } from './common.ts';
import { takingTreePaths } from './mount-path.ts';

const MCP_HELP = `
The server speaks over standard input and output, or with --listen over HTTP at /mcp.
Other users and other machines need a token, from --token-file or RINGFS_MCP_TOKEN.
For other machines, the server also needs a certificate.

Example for the configuration of a client:
  "ringfs": { "command": "ringfs", "args": ["mcp", "10.0.0.1:7400", "--root", "/projects"] }`;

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
