import { equalBytes } from '../../../base/bytes.ts';
import { DATABASES } from '../limits.ts';
import { type Reply, ReplyError } from '../resp/reply.ts';
import { type Args, at, numberOf, syntaxError, wordOf } from './arguments.ts';
import { ALL, type KeyCommand, ONE, reads, TWO, writes } from './command.ts';
import { deadlineFrom, type TimeUnit } from './deadline.ts';
import type { Scope } from './scope.ts';

/** Throws ReplyError unless the argument is the number of a database. */
export function databaseOf(arg: Uint8Array | undefined): number {
  const number = numberOf(arg);
  if (number < 0 || number >= DATABASES) throw new ReplyError('ERR DB index is out of range');
  return number;
}

async function remove(scope: Scope, keys: Args): Promise<Reply> {
  let removed = 0;
  for (const key of keys) {
    if ((await scope.get(key)) === undefined) continue;
    await scope.put(key, undefined);
    removed++;
  }
  return removed;
}

async function count(scope: Scope, keys: Args): Promise<Reply> {
  let found = 0;
  for (const key of keys) if ((await scope.get(key)) !== undefined) found++;
  return found;
}

/** False if `to` exists and must not be replaced. */
async function rename(scope: Scope, args: Args, replace: boolean): Promise<boolean> {
  const [from, to] = [at(args, 0), at(args, 1)];
  const value = await scope.get(from);
  if (value === undefined) throw new ReplyError('ERR no such key');
  if (!replace && (await scope.get(to)) !== undefined) return false;
  if (equalBytes(from, to)) return true;
  await scope.put(to, value);
  await scope.put(from, undefined);
  return true;
}

async function copy(scope: Scope, args: Args): Promise<Reply> {
  let target = scope;
  let replace = false;
  for (let i = 2; i < args.length; i++) {
    const word = wordOf(args[i]);
    if (word === 'REPLACE') replace = true;
    else if (word === 'DB') target = scope.in(databaseOf(args[++i]));
    else throw syntaxError();
  }
  const [from, to] = [at(args, 0), at(args, 1)];
  if (target.database === scope.database && equalBytes(from, to)) {
    throw new ReplyError('ERR source and destination objects are the same');
  }
  const value = await scope.get(from);
  if (value === undefined || (!replace && (await target.get(to)) !== undefined)) return 0;
  await target.put(to, value);
  return 1;
}

/** Throws ReplyError for options that are unknown or contradict each other. */
function expiryConditions(args: Args): ReadonlySet<string> {
  const conditions = new Set(args.map(wordOf));
  for (const word of conditions) {
    if (!['NX', 'XX', 'GT', 'LT'].includes(word)) throw new ReplyError(`ERR Unsupported option ${word}`);
  }
  if (conditions.has('NX') && conditions.size > 1) {
    throw new ReplyError('ERR NX and XX, GT or LT options at the same time are not compatible');
  }
  if (conditions.has('GT') && conditions.has('LT')) {
    throw new ReplyError('ERR GT and LT options at the same time are not compatible');
  }
  return conditions;
}

const expire =
  (command: string, unit: TimeUnit) =>
  async (scope: Scope, args: Args): Promise<Reply> => {
    const conditions = expiryConditions(args.slice(2));
    const deadlineMs = deadlineFrom(command, unit, args[1], scope.nowMs);
    const value = await scope.get(at(args, 0));
    if (value === undefined) return 0;
    const old = value.deadlineMs;
    const never = Number.POSITIVE_INFINITY;
    if (conditions.has('NX') && old !== undefined) return 0;
    if (conditions.has('XX') && old === undefined) return 0;
    if (conditions.has('GT') && deadlineMs <= (old ?? never)) return 0;
    if (conditions.has('LT') && deadlineMs >= (old ?? never)) return 0;
    await scope.put(at(args, 0), { ...value, deadlineMs });
    return 1;
  };

/** -2: no such key; -1: no deadline. */
const deadline =
  (unitMs: number, relative: boolean) =>
  async (scope: Scope, args: Args): Promise<Reply> => {
    const value = await scope.get(at(args, 0));
    if (value === undefined) return -2;
    if (value.deadlineMs === undefined) return -1;
    const ms = relative ? value.deadlineMs - scope.nowMs : value.deadlineMs;
    return relative ? Math.floor((ms + unitMs / 2) / unitMs) : Math.floor(ms / unitMs);
  };

export const KEYS: Readonly<Record<string, KeyCommand>> = {
  DEL: { ...writes(-2, ALL, remove), divisible: true },
  UNLINK: { ...writes(-2, ALL, remove), divisible: true },
  EXISTS: { ...reads(-2, ALL, count), divisible: true },
  TOUCH: { ...reads(-2, ALL, count), divisible: true },
  TYPE: reads(2, ONE, async (scope, args) =>
    (await scope.get(at(args, 0))) === undefined ? 'none' : 'string',
  ),
  RENAME: writes(3, TWO, async (scope, args) => {
    await rename(scope, args, true);
    return 'OK';
  }),
  RENAMENX: writes(3, TWO, async (scope, args) => ((await rename(scope, args, false)) ? 1 : 0)),
  COPY: writes(-3, TWO, copy),
  EXPIRE: writes(-3, ONE, expire('expire', 'EX')),
  PEXPIRE: writes(-3, ONE, expire('pexpire', 'PX')),
  EXPIREAT: writes(-3, ONE, expire('expireat', 'EXAT')),
  PEXPIREAT: writes(-3, ONE, expire('pexpireat', 'PXAT')),
  PERSIST: writes(2, ONE, async (scope, args) => {
    const value = await scope.get(at(args, 0));
    if (value?.deadlineMs === undefined) return 0;
    await scope.put(at(args, 0), { ...value, deadlineMs: undefined });
    return 1;
  }),
  TTL: reads(2, ONE, deadline(1000, true)),
  PTTL: reads(2, ONE, deadline(1, true)),
  EXPIRETIME: reads(2, ONE, deadline(1000, false)),
  PEXPIRETIME: reads(2, ONE, deadline(1, false)),
};
