import { existsSync } from 'node:fs';
import { isSlow, type ProblemKind, problemKind } from '../io/grpc/connection-problem.ts';
import { configDirectory } from '../io/os/config-directory.ts';
import type { NoServersError } from '../library/tree-client.ts';
import { CliError } from '../text/cli-error.ts';
import { KEY_VARIABLE } from '../text/settings.ts';
import { isSetUp, mayRead, readMachineFiles } from './discovery/machine-clusters.ts';
import type { ServerReport } from './health/server-report.ts';

const ADVICE: Readonly<Record<Exclude<ProblemKind, 'key'>, string>> = {
  clock: 'compare `date -u` here and on the server, and correct the wrong clock',
  dns: 'check the name with: getent hosts NAME, or name the servers by IP address',
};

const NEW_KEY_ADVICE =
  'an administrator makes a new key with: ringfs client add NAME, or ends a suspension with: ringfs client resume NAME';

/** On a machine of a real cluster, `ringfs up` would start a second and empty one. */
function startAdvice(reason: string): string {
  if (isSlow(reason)) return 'the server runs, but is overloaded or hangs; try again, and see its log';
  const other = 'or name other servers: --servers HOST:PORT[,HOST:PORT...]';
  const isTrial = !isSetUp(readMachineFiles(configDirectory())) && /(^|\s)127\.0\.0\.1:/.test(reason);
  return isTrial
    ? `start the cluster with: ringfs up, ${other}`
    : `check the network, and on each server: systemctl status ringfs-server; ${other}`;
}

const OWN_KEY_ADVICE =
  'use sudo, or ask an administrator for a key of your own (ringfs client add)\n' +
  '  on a mount, these commands need no key: history, diff, undelete, restore and quota get';

/** The key of the machine, if this process has no key because its user may not read that one. */
function closedKey(): string | undefined {
  if (process.env[KEY_VARIABLE] !== undefined) return undefined;
  const { clusters, keyFiles } = readMachineFiles(configDirectory());
  const files = [...clusters.flatMap(({ keyFile }) => keyFile ?? []), ...keyFiles];
  return files.find((file) => existsSync(file) && !mayRead(file));
}

function keyAdvice(): string {
  const closed = closedKey();
  if (closed !== undefined) return `you may not read ${closed}: ${OWN_KEY_ADVICE}`;
  const files = readMachineFiles(configDirectory());
  return withKeyFile(
    isSetUp(files)
      ? `name the key of these servers with --key FILE; this machine has its own in ${files.directory}; if the cluster key was replaced, a client joins again with a new invitation`
      : 'an administrator gives this machine a key with: ringfs invite client; for a cluster of ringfs up, --data DIR finds the key',
  );
}

/** A key has many sources, so the user may not know which one was taken. See useKeys(). */
function withKeyFile(advice: string): string {
  const file = process.env[KEY_VARIABLE];
  return file === undefined ? advice : `the key was that of ${file}; ${advice}`;
}

/** The leader refuses the key of a client. */
export const refusedKeyError = (reason: string): CliError =>
  new CliError(`the cluster refuses the key: ${reason}`, withKeyFile(NEW_KEY_ADVICE));

/** What to do about a failed connection. `otherwise` is the advice for servers that are down. */
export function noServersAdvice(reason = '', otherwise?: string): string {
  const kind = problemKind(reason);
  if (kind === undefined) return otherwise ?? startAdvice(reason);
  return kind === 'key' ? keyAdvice() : ADVICE[kind];
}

/**
 * What to do after a client could not connect. `otherwise` is the advice for servers that are down.
 */
export function contactAdvice({ message, refused }: NoServersError, otherwise?: string): string {
  return noServersAdvice(message, refused ? withKeyFile(NEW_KEY_ADVICE) : otherwise);
}

/** Whether the server runs, but has not accepted the connection. Waiting does not help then. */
export const isRejection = (reason: string): boolean => {
  const kind = problemKind(reason);
  return kind === 'key' || kind === 'clock';
};

/** The failure of a command that reaches none of its servers. Each has a reason in `reasons`. */
export function noServersError(addresses: readonly string[], reasons: readonly string[]): CliError {
  const rejection = reasons.find(isRejection);
  if (rejection !== undefined) {
    const closed = problemKind(rejection) === 'key' ? closedKey() : undefined;
    if (closed !== undefined) {
      return new CliError(`this command needs a key, and you may not read ${closed}`, OWN_KEY_ADVICE);
    }
    return new CliError(`cannot connect to ${rejection}`, noServersAdvice(rejection));
  }
  const reason =
    reasons.find((each) => problemKind(each) !== undefined) ?? reasons.find(isSlow) ?? reasons[0] ?? '';
  const detail = reason === '' ? '' : ` (${reason})`;
  const message = `no server answers at ${addresses.join(', ')}${detail}`;
  return new CliError(message, noServersAdvice(message));
}

/** The same for the servers of a report. */
export const allDownError = (servers: readonly Pick<ServerReport, 'address' | 'detail'>[]): CliError =>
  noServersError(
    servers.map(({ address }) => address),
    servers.map(({ detail }) => detail),
  );

/** A command for administrators was run with the key of a client. */
export const deniedError = (reason: string): CliError =>
  new CliError(
    `refused: ${reason.replace(/ may not send \w+: only .* may$/, ' may not do this')}`,
    withKeyFile('this command needs the key of the cluster: run it as root on a server, or add --key FILE'),
  );

/** Throws `allDownError` if no server of a report answers. */
export function requireAnswer(servers: readonly ServerReport[]): void {
  if (servers.every(({ health }) => health === 'down')) throw allDownError(servers);
}

/** The failure of a client that could not connect, with `contactAdvice`. */
export const contactError = (error: NoServersError, otherwise?: string): CliError =>
  new CliError(error.message, contactAdvice(error, otherwise));
