import { hostname } from 'node:os';
import { getSystemErrorMap } from 'node:util';
import { type ErrnoName, FsError } from '../base/errno.ts';
import { Files } from '../client/files/files.ts';
import { FINISH_RESTORE, isFilling, RESTORER, STILL_FILLING } from '../core/namespace/restoration.ts';
import { createLogger, type LogLevel } from '../io/log/pino-logger.ts';
import { SystemTimers } from '../io/os/system-timers.ts';
import { requireEntrance } from '../library/history.ts';
import { NoServersError, TreeClient, type TreeClientOptions } from '../library/tree-client.ts';
import { KeyRefused } from '../ports/key-refused.ts';
import { RpcError } from '../ports/rpc.ts';
import type { TransportKeys } from '../ports/transport-keys.ts';
import { CliError } from '../text/cli-error.ts';
import { numbered } from '../text/output.ts';
import { printable } from '../text/terminal-text.ts';
import { type ClusterFlags, findAddresses } from './discovery/find-servers.ts';
import { contactError, noServersError, refusedKeyError } from './no-servers.ts';
import { askPatiently, askServers, leaderAmong, membersKnownTo } from './server-statuses.ts';

/** Flags of all commands that work with files of the cluster. */
export interface FileFlags extends ClusterFlags {
  /** The name of a snapshot. */
  readonly at?: string;
}

const CACHE_BYTES = 64 * 1024 * 1024;

export interface Session {
  readonly files: Files;
  readonly client: TreeClient;
  /** Of new files. */
  readonly owner: { readonly uid: number; readonly gid: number };
}

/** Connects to the user's cluster for the duration of `work`. Throws CliError. */
export async function withFiles<T>(
  flags: FileFlags,
  work: (session: Session) => Promise<T>,
  kind = 'cli',
): Promise<T> {
  const addresses = findAddresses(flags);
  const timeoutMs = flags.timeout * 1000;
  const client = await connect(addresses, timeoutMs, flags.at, kind);
  const owner = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
  try {
    await requireEntrance(client, owner, flags.at);
    return await work({ files: new Files(client.treeOf(owner), owner), client, owner });
  } catch (error) {
    throw await explained(error, addresses);
  } finally {
    await client.close();
  }
}

interface CommandOptions
  extends Pick<TreeClientOptions, 'addresses' | 'timeoutMs' | 'cacheBytesMax' | 'at' | 'diskCache'> {
  readonly logLevel?: LogLevel;
  /** Undefined: those of the process. */
  readonly keys?: TransportKeys | undefined;
}

/** The client of a command. `kind` names it in `ringfs sessions`. Throws NoServersError. */
export function connectAs(
  kind: string,
  { logLevel = 'error', keys, ...options }: CommandOptions,
  signal?: AbortSignal,
): Promise<TreeClient> {
  const logger = createLogger({ level: logLevel, format: 'auto' });
  const clientName = `${hostname()}:${process.pid}:${kind}`;
  return TreeClient.connect(
    { timers: new SystemTimers(), logger, keys },
    { ...options, clientName, followers: true, worksAhead: false },
    signal,
  );
}

/** Fails at once if no server runs, instead of waiting for the timeout. */
async function connect(
  addresses: readonly string[],
  timeoutMs: number,
  at: string | undefined,
  kind: string,
): Promise<TreeClient> {
  const { statuses, failures } = await askPatiently(addresses, timeoutMs);
  if (statuses.length === 0) throw noServersError(addresses, failures);
  if (kind !== RESTORER && isFilling(leaderAmong(statuses)?.restore)) {
    throw new CliError(STILL_FILLING, FINISH_RESTORE);
  }
  const withoutMetadata = new Set(
    statuses.filter(({ roles }) => !roles.includes('meta')).map(({ address }) => address),
  );
  const servers = addresses.filter((address) => !withoutMetadata.has(address));
  try {
    return await connectAs(kind, { addresses: servers, timeoutMs, cacheBytesMax: CACHE_BYTES, at });
  } catch (error) {
    if (error instanceof FsError && error.code === 'ENOENT') {
      throw new CliError(printable(error.reason), 'see: ringfs snapshot list, and ringfs retention list');
    }
    if (!(error instanceof NoServersError)) throw error;
    throw error.refused ? contactError(error) : await withoutMajority(addresses);
  }
}

/** Servers answer, but files need a leader, and a leader needs a majority. */
async function withoutMajority(addresses: readonly string[]): Promise<CliError> {
  const { statuses, failures } = await askServers(addresses);
  if (statuses.length === 0) return noServersError(addresses, failures);
  const members = membersKnownTo(statuses);
  const { id, health, healthDetail } = statuses[0]!;
  if (members.length === 0) {
    return new CliError(
      printable(`${id} is ${health}, and knows no other server${healthDetail && `: ${healthDetail}`}`),
      'name more servers: --servers HOST:PORT[,HOST:PORT...]',
    );
  }
  const all = await askServers(members);
  if (leaderAmong(all.statuses) !== undefined) {
    return new CliError(
      'the cluster did not answer in time',
      'see: ringfs status, or wait longer with --timeout SECONDS',
    );
  }
  return new CliError(
    `there is no leader: ${all.statuses.length} of ${numbered(members.length, 'metadata server answers', 'metadata servers answer')}, and more than half are needed`,
    'start the others; ringfs status shows them',
  );
}

async function explained(error: unknown, addresses: readonly string[]): Promise<unknown> {
  if (error instanceof FsError && error.code === 'ETIMEDOUT') return await withoutMajority(addresses);
  if (error instanceof KeyRefused) return refusedKeyError(error.reason);
  return error instanceof FsError || error instanceof RpcError
    ? new CliError(printable(reasonOf(error)))
    : error;
}

const MESSAGES = new Map([...getSystemErrorMap().values()]);

/** What happened, for a failure of the cluster or of the local disk. */
export function reasonOf(error: unknown): string {
  if (error instanceof FsError) return error.reason;
  const { code, message } = error as { readonly code?: unknown; readonly message?: unknown };
  return (typeof code === 'string' ? MESSAGES.get(code) : undefined) ?? String(message ?? error);
}

/** What to do about an error. */
export type Hints = Partial<Record<ErrnoName, string>>;

export const messageOf = ({ path, reason }: FsError): string =>
  printable(path === undefined ? reason : `${path}: ${reason}`);

/** `withFiles` for a command that knows remedies. Throws CliError. */
export function withHints<T>(
  flags: FileFlags,
  hints: Hints,
  work: (session: Session) => Promise<T>,
): Promise<T> {
  return withFiles(flags, async (session) => {
    try {
      return await work(session);
    } catch (error) {
      if (!(error instanceof FsError) || hints[error.code] === undefined) throw error;
      throw new CliError(messageOf(error), hints[error.code]);
    }
  });
}
