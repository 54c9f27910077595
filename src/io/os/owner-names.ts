import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { MIB } from '../../base/limits.ts';
import type { Account } from '../../core/access/grant.ts';
import { ifReadable } from './if-readable.ts';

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
/** The dynamic users of systemd, and nobody. A directory service also has uids above these. */
const HIGH_SYSTEM_UIDS = [61_184, 65_535] as const;

interface Entries {
  readonly lines: readonly string[];
  /** Set if the lines may lack some entries. */
  readonly error?: Error;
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
    if (error !== undefined) return { lines, error };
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

/** The accounts of these names that this machine knows. Rejects if its database does not answer. */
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
  return uid > 0 && uid >= least && (uid < HIGH_SYSTEM_UIDS[0] || uid > HIGH_SYSTEM_UIDS[1]);
}
