import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import type { McpServer } from '@modelcontextprotocol/server';
import { serveStdio } from '@modelcontextprotocol/server/stdio';
import { type ClusterChoice, DEFAULT_DATA, withAddresses } from '../admin/discovery/cluster-choice.ts';
import { findServers } from '../admin/discovery/find-servers.ts';
import { keyFileInUse } from '../admin/discovery/keys.ts';
import { clusterReport } from '../admin/health/cluster-report.ts';
import { contactError } from '../admin/no-servers.ts';
import { FsError } from '../base/errno.ts';
import { decodeTextFile } from '../base/text-file.ts';
import type { Files } from '../client/files/files.ts';
import { createLogger } from '../io/log/pino-logger.ts';
import { SystemTimers } from '../io/os/system-timers.ts';
import { connect, NoServersError, type RingFs } from '../library/index.ts';
import { mcpServer } from '../protocols/mcp/mcp-server.ts';
import { CliError, usageError } from '../text/cli-error.ts';
import { stopSignal } from '../text/until-signal.ts';
import { certificateFilesOf, checkClearText } from './gateway/http-certificate.ts';
import type { LocalUsers } from './gateway/local-users.ts';
import { listenForMcp, type McpListenerOptions } from './gateway/mcp-listener.ts';
import { StartedCluster } from './local-cluster/local-cluster.ts';
import { readManifest } from './package-manifest.ts';

/** The token of HTTP clients. It is no flag, because every user can see the flags of a process. */
const TOKEN_VARIABLE = 'RINGFS_MCP_TOKEN';

export interface McpFlags extends ClusterChoice {
  readonly root: string;
  readonly readOnly?: boolean;
  readonly scenarios?: boolean;
  readonly listen?: string;
  readonly tokenFile?: string;
  readonly localUsers?: LocalUsers;
  readonly httpCert?: string;
  readonly httpKey?: string;
  readonly insecure?: boolean;
}

/**
 * Serves a folder of a cluster to MCP clients until a signal or the end of standard input.
 * Throws CliError.
 */
export async function runMcp(addresses: readonly string[] | undefined, flags: McpFlags): Promise<void> {
  const targets = findServers(withAddresses(addresses, flags));
  const http = listenerOptionsOf(flags);
  const local =
    flags.scenarios === true
      ? new StartedCluster(path.resolve(flags.data ?? DEFAULT_DATA), new SystemTimers())
      : undefined;
  const servers = targets.map(({ address }) => address);
  await using tree = await connect({ servers, keyFile: keyFileInUse() }).catch((error: unknown) => {
    throw error instanceof NoServersError ? contactError(error) : error;
  });
  const files = await below(tree, flags.root);
  const { version } = readManifest();
  const cluster = (): Promise<unknown> => clusterReport(targets);
  const newServer = (): McpServer =>
    mcpServer({ files, cluster, local }, { version, readOnly: flags.readOnly === true });
  try {
    if (http === undefined) await serveStandardIo(newServer, stopSignal());
    else await serveHttp(newServer, http, stopSignal());
  } finally {
    local?.close();
  }
}

/** Undefined: standard input and output. Throws CliError. */
function listenerOptionsOf(flags: McpFlags): McpListenerOptions | undefined {
  const { listen: address, localUsers } = flags;
  const [token, certificate] = [tokenOf(flags.tokenFile), certificateFilesOf(flags)];
  // Without a token, the listener refuses every address that other machines reach.
  if (address !== undefined && token !== undefined && certificate === undefined) {
    checkClearText('MCP', address, flags);
  }
  if (address !== undefined) return { address, token, localUsers: localUsers ?? [], certificate };
  if ((certificate ?? localUsers ?? flags.insecure) === undefined) return undefined;
  throw usageError('--listen is missing', 'name an address, or leave the options of HTTP out');
}

async function below(tree: RingFs, root: string): Promise<Files> {
  try {
    return await tree.below(root);
  } catch (error) {
    if (!(error instanceof FsError)) throw error;
    throw new CliError(`--root ${root}: ${error.message}`, 'name a folder of the cluster, such as /projects');
  }
}

async function serveStandardIo(newServer: () => McpServer, stopped: Promise<string>): Promise<void> {
  // Standard output has only messages of the protocol. Logs go to standard error.
  const server = serveStdio(newServer);
  await Promise.race([once(process.stdin, 'end'), stopped]);
  await server.close();
}

async function serveHttp(
  newServer: () => McpServer,
  options: McpListenerOptions,
  stopped: Promise<string>,
): Promise<void> {
  const logger = createLogger({ level: 'info', format: 'auto' });
  const http = await listenForMcp({ logger, timers: new SystemTimers(), newServer }, options);
  process.stdout.write(`ready: MCP at ${options.certificate ? 'https' : 'http'}://${options.address}/mcp\n`);
  await stopped;
  http.close();
  http.closeAllConnections();
}

function tokenOf(file: string | undefined): string | undefined {
  const token = file === undefined ? process.env[TOKEN_VARIABLE] : readToken(file);
  if (token === undefined) return undefined;
  if (/^\S{16,}$/.test(token)) return token;
  const place = file ?? TOKEN_VARIABLE;
  throw new CliError(
    `the token in ${place} is too short or has spaces`,
    'make one with: openssl rand -hex 32',
  );
}

function readToken(file: string): string {
  try {
    return decodeTextFile(readFileSync(file))
      .replace(/^\s*# .*$/gm, '')
      .trim();
  } catch (error) {
    throw new CliError(`cannot read the token in ${file}: ${(error as Error).message}`);
  }
}
