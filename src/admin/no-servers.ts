import { type ProblemKind, problemKind } from '../io/grpc/connection-problem.ts';
import type { NoServersError } from '../library/tree-client.ts';
import { CliError } from '../text/cli-error.ts';
import { KEY_VARIABLE } from '../text/settings.ts';

const ADVICE: Readonly<Record<ProblemKind, string>> = {
  key: 'ringfs up keeps the key in its data directory; --data DIR finds the servers and the key',
  clock: 'compare `date -u` here and on the server, and correct the wrong clock',
  dns: 'check the name with: getent hosts NAME, or name the servers by IP address',
};

const NEW_KEY_ADVICE =
  'an administrator makes a new key with: ringfs client add NAME, or ends a suspension with: ringfs client resume NAME';
const START = 'start the cluster with: ringfs up, or name other servers: --servers HOST:PORT[,HOST:PORT...]';

/** A key has many sources, so the user may not know which one was taken. See useKeys(). */
function withKeyFile(advice: string): string {
  const file = process.env[KEY_VARIABLE];
  return file === undefined ? advice : `the key was that of ${file}; ${advice}`;
}

/** The leader refuses the key of a client. */
export const refusedKeyError = (reason: string): CliError =>
  new CliError(`the cluster refuses the key: ${reason}`, withKeyFile(NEW_KEY_ADVICE));

/** What to do about a failed connection. `otherwise` is the advice for servers that are down. */
export function noServersAdvice(reason = '', otherwise = START): string {
  const kind = problemKind(reason);
  if (kind === undefined) return otherwise;
  return kind === 'key' ? withKeyFile(ADVICE.key) : ADVICE[kind];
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
    return new CliError(`cannot connect to ${rejection}`, noServersAdvice(rejection));
  }
  const reason = reasons.find((each) => problemKind(each) !== undefined) ?? reasons[0] ?? '';
  const detail = reason === '' ? '' : ` (${reason})`;
  return new CliError(`no server answers at ${addresses.join(', ')}${detail}`, noServersAdvice(reason));
}

/** The same for the servers of a report. */
export const allDownError = (
  servers: readonly { readonly address: string; readonly detail: string }[],
): CliError =>
  noServersError(
    servers.map(({ address }) => address),
    servers.map(({ detail }) => detail),
  );

/** A command for administrators was run with the key of a client. */
export const deniedError = (reason: string): CliError =>
  new CliError(`refused: ${reason}`, withKeyFile('this command needs the key of the cluster: --key FILE'));
