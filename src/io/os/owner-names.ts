import { execFile, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { MIB } from '../../base/limits.ts';
import type { Account } from '../../core/access/grant.ts';
import { isSystemUid } from '../../core/login/policy.ts';
import { ifReadable } from './if-readable.ts';

/** The only reader of the user database. getent(1) also knows the names of a directory service. */

/** Keys for one process. Its arguments stay far below the kernel's limit. */
const KEYS_PER_CALL = 5_000;
/** For all keys together. A directory service that hangs must not hold up an answer. */
const PATIENCE_MS = 3_000;
/** The line of a group lists its members. */
const OUTPUT_BYTES_MAX = 64 * MIB;
/** The status of getent(1) if a key is unknown. It still prints the others. */
const UNKNOWN_KEY = 2;
/** The default of login.defs(5). */
const UID_MIN = 1_000;

export type Database = 'passwd' | 'group';

/** The database has given no answer, so a name may be known or unknown. */
export class UserDatabaseError extends Error {
  override readonly name = 'UserDatabaseError';

  constructor(cause: Error & { readonly code?: unknown }) {
    const isLate = cause.code === 'ETIMEDOUT' || cause.code === 'ABORT_ERR';
    const problem = isLate
      ? `has not answered within ${PATIENCE_MS / 1000} s`
      : `has failed: ${cause.message}`;
    super(`the user database ${problem}`, { cause });
  }
}

interface Entries {
  readonly lines: readonly string[];
  /** Set if the lines may lack some entries. */
  readonly error?: Error;
}

/**
 * The fields of a line of passwd(5) or group(5), by a name or a number. Undefined: the key is
 * unknown. It blocks the event loop, so only commands call it. Throws UserDatabaseError.
 */
export function entryOf(
  database: Database,
  key: string,
  env: NodeJS.ProcessEnv = process.env,
): readonly string[] | undefined {
  const { status, stdout, error } = spawnSync('getent', [database, '--', key], {
    encoding: 'utf8',
    env,
    timeout: PATIENCE_MS,
    killSignal: 'SIGKILL',
    maxBuffer: OUTPUT_BYTES_MAX,
  });
  if (error === undefined && status === 0) return stdout.trimEnd().split(':');
  if (status === UNKNOWN_KEY) return undefined;
  throw new UserDatabaseError(error ?? new Error(`getent ended with status ${status}`));
}

/** The uid of a user or the gid of a group. It works like `entryOf`. */
export function idOf(database: Database, name: string, env?: NodeJS.ProcessEnv): number | undefined {
  const id = entryOf(database, name, env)?.[2];
  return id === undefined ? undefined : Number(id);
}

const userNames = new Map<number, string>();

/** The number itself for a user without a name. It blocks like `entryOf`, and never throws. */
export function userName(uid: number): string {
  const name = userNames.get(uid) ?? ifReadable(() => entryOf('passwd', String(uid)))?.[0] ?? String(uid);
  userNames.set(uid, name);
  return name;
}

async function getent(database: string, keys: readonly string[], signal: AbortSignal): Promise<Entries> {
  const lines: string[] = [];
  for (let at = 0; at < keys.length; at += KEYS_PER_CALL) {
    const words = [database, '--', ...keys.slice(at, at + KEYS_PER_CALL)];
    const error = await new Promise<Error | undefined>((resolve) => {
      execFile('getent', words, { signal, maxBuffer: OUTPUT_BYTES_MAX }, (failure, stdout) => {
        lines.push(...stdout.split('\n').slice(0, -1));
        resolve(failure === null || failure.code === UNKNOWN_KEY ? undefined : failure);
      });
    });
    if (error !== undefined) return { lines, error: new UserDatabaseError(error) };
  }
  return { lines };
}

/** Names of users or groups on this machine, also of a directory service. Never rejects. */
export async function ownerNames(
  kind: 'user' | 'group',
  ids: Iterable<number>,
): Promise<Map<number, string>> {
  const wanted = [...new Set(ids)].map(String);
  const { lines } = await getent(
    kind === 'user' ? 'passwd' : 'group',
    wanted,
    AbortSignal.timeout(PATIENCE_MS),
  );
  return new Map(lines.map((line) => line.split(':')).map(([name = '', , id]) => [Number(id), name]));
}

/** Like `idOf`, but it does not block. Rejects with UserDatabaseError. */
export async function findId(database: Database, name: string): Promise<number | undefined> {
  const { lines, error } = await getent(database, [name], AbortSignal.timeout(PATIENCE_MS));
  if (error !== undefined) throw error;
  const id = lines[0]?.split(':')[2];
  return id === undefined ? undefined : Number(id);
}

/** The accounts of these names that this machine knows. Rejects with UserDatabaseError. */
export async function accountsOf(names: readonly string[]): Promise<Map<string, Account>> {
  const signal = AbortSignal.timeout(PATIENCE_MS);
  const whole = async (database: string, keys: readonly string[]): Promise<readonly string[]> => {
    const { lines, error } = await getent(database, keys, signal);
    if (error !== undefined) throw error;
    return lines;
  };
  const wanted = new Set(names);
  // getent(1) takes a name of digits for a uid, and then prints another name.
  const users = (await whole('passwd', [...wanted]))
    .map((line) => line.split(':'))
    .flatMap(([name = '', , uid, gid]) =>
      wanted.has(name) ? [{ name, uid: Number(uid), gid: Number(gid) }] : [],
    );
  // It prints one line for each name: the name, and the supplementary groups.
  const lines = await whole(
    'initgroups',
    users.map(({ name }) => name),
  );
  return new Map(
    users.map(({ name, uid, gid }, at): [string, Account] => {
      const further = new Set(lines[at]?.slice(name.length).match(/\d+/g)?.map(Number));
      further.delete(gid);
      return [name, { uid, groups: [gid, ...[...further].sort((a, b) => a - b)] }];
    }),
  );
}

/** Whether this machine gives such a uid to people, and not to services. */
export function isOrdinaryUid(uid: number): boolean {
  const defs = ifReadable(() => readFileSync('/etc/login.defs', 'utf8')) ?? '';
  const least = Number(/^UID_MIN\s+(\d+)/m.exec(defs)?.[1] ?? UID_MIN);
  return !isSystemUid(uid, least);
}
