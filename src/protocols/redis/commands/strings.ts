import { concatBytes, EMPTY_BYTES } from '../../../base/bytes.ts';
import { VALUE_BYTES_MAX } from '../limits.ts';
import { bulk, type Reply, ReplyError } from '../resp/reply.ts';
import { type Args, at, integerOf, isInt64, numberOf, syntaxError, textOf, wordOf } from './arguments.ts';
import { ALL, type KeyCommand, ONE, PAIRS, reads, stores, writes } from './command.ts';
import { positiveDeadline, type TimeUnit } from './deadline.ts';
import { addDecimals } from './decimal.ts';
import type { Scope } from './scope.ts';

const UNITS: ReadonlySet<string> = new Set<TimeUnit>(['EX', 'PX', 'EXAT', 'PXAT']);
const isUnit = (word: string): word is TimeUnit => UNITS.has(word);

interface SetOptions {
  condition?: string;
  deadlineMs?: number;
  keepDeadline?: boolean;
  get?: boolean;
}

function setOptions(args: Args, nowMs: number): SetOptions {
  const options: SetOptions = {};
  for (let i = 2; i < args.length; i++) {
    const word = wordOf(args[i]);
    const timed = options.deadlineMs !== undefined || options.keepDeadline;
    if ((word === 'NX' || word === 'XX') && options.condition === undefined) options.condition = word;
    else if (word === 'GET') options.get = true;
    else if (word === 'KEEPTTL' && !timed) options.keepDeadline = true;
    else if (isUnit(word) && !timed && i + 1 < args.length) {
      options.deadlineMs = positiveDeadline('set', word, args[++i], nowMs);
    } else throw syntaxError();
  }
  return options;
}

async function set(scope: Scope, args: Args): Promise<Reply> {
  const { condition, deadlineMs, keepDeadline, get } = setOptions(args, scope.nowMs);
  const key = at(args, 0);
  const old = await scope.get(key);
  const before = get && old !== undefined ? await scope.bytesOf(old) : null;
  const refused = condition === 'NX' ? old !== undefined : condition === 'XX' && old === undefined;
  if (!refused) await scope.set(key, at(args, 1), keepDeadline ? old?.deadlineMs : deadlineMs);
  if (get) return before;
  return refused ? null : 'OK';
}

const setFor =
  (command: string, unit: TimeUnit) =>
  async (scope: Scope, args: Args): Promise<Reply> => {
    await scope.set(at(args, 0), at(args, 2), positiveDeadline(command, unit, args[1], scope.nowMs));
    return 'OK';
  };

async function getEx(scope: Scope, args: Args): Promise<Reply> {
  const word = wordOf(args[1]);
  const valid =
    args.length === 1 || (word === 'PERSIST' && args.length === 2) || (isUnit(word) && args.length === 3);
  if (!valid) throw syntaxError();
  const value = await scope.get(at(args, 0));
  if (value === undefined) return null;
  const deadlineMs = isUnit(word) ? positiveDeadline('getex', word, args[2], scope.nowMs) : undefined;
  const bytes = await scope.bytesOf(value);
  if (args.length > 1 && value.deadlineMs !== deadlineMs) {
    await scope.put(at(args, 0), { ...value, deadlineMs });
  }
  return bytes;
}

function checkPairs(command: string, args: Args): void {
  if (args.length % 2 !== 0) throw new ReplyError(`ERR wrong number of arguments for '${command}' command`);
}

async function mset(scope: Scope, args: Args): Promise<Reply> {
  checkPairs('mset', args);
  for (let i = 0; i < args.length; i += 2) await scope.set(at(args, i), at(args, i + 1));
  return 'OK';
}

async function msetNx(scope: Scope, args: Args): Promise<Reply> {
  checkPairs('msetnx', args);
  for (let i = 0; i < args.length; i += 2) if ((await scope.get(at(args, i))) !== undefined) return 0;
  await mset(scope, args);
  return 1;
}

async function append(scope: Scope, args: Args): Promise<Reply> {
  const key = at(args, 0);
  const old = await scope.get(key);
  const bytes = concatBytes([old === undefined ? EMPTY_BYTES : await scope.bytesOf(old), at(args, 1)]);
  await scope.set(key, bytes, old?.deadlineMs);
  return bytes.length;
}

async function getRange(scope: Scope, args: Args): Promise<Reply> {
  const [from, to] = [numberOf(args[1]), numberOf(args[2])];
  const value = await scope.get(at(args, 0));
  if (value === undefined) return EMPTY_BYTES;
  const { size } = value.content;
  // A range that ends before the value counts as its first byte, unless it is the wrong way round.
  if (from < 0 && to < 0 && from > to) return EMPTY_BYTES;
  const start = Math.max(0, from < 0 ? size + from : from);
  const end = Math.min(size, Math.max(0, to < 0 ? size + to : to) + 1);
  return start >= end ? EMPTY_BYTES : (await scope.bytesOf(value)).slice(start, end);
}

async function setRange(scope: Scope, args: Args): Promise<Reply> {
  const [key, offset, patch] = [at(args, 0), numberOf(args[1]), at(args, 2)];
  if (offset < 0) throw new ReplyError('ERR offset is out of range');
  const old = await scope.get(key);
  if (patch.length === 0) return old?.content.size ?? 0;
  if (offset + patch.length > VALUE_BYTES_MAX) {
    throw new ReplyError(`ERR string exceeds maximum allowed size (${VALUE_BYTES_MAX} bytes)`);
  }
  const bytes = new Uint8Array(Math.max(old?.content.size ?? 0, offset + patch.length));
  if (old !== undefined) bytes.set(await scope.bytesOf(old));
  bytes.set(patch, offset);
  await scope.set(key, bytes, old?.deadlineMs);
  return bytes.length;
}

async function add(scope: Scope, key: Uint8Array, amount: bigint): Promise<Reply> {
  const old = await scope.get(key);
  const sum = (old === undefined ? 0n : integerOf(await scope.bytesOf(old))) + amount;
  if (!isInt64(sum)) throw new ReplyError('ERR increment or decrement would overflow');
  await scope.set(key, bulk(sum.toString()), old?.deadlineMs);
  return sum;
}

async function addFloat(scope: Scope, args: Args): Promise<Reply> {
  const key = at(args, 0);
  const old = await scope.get(key);
  const text = old === undefined ? '0' : textOf(await scope.bytesOf(old));
  const sum = bulk(addDecimals(text, textOf(at(args, 1))));
  await scope.set(key, sum, old?.deadlineMs);
  return sum;
}

export const STRINGS: Readonly<Record<string, KeyCommand>> = {
  GET: reads(2, ONE, async (scope, args) => (await scope.read(at(args, 0))) ?? null),
  SET: stores(-3, ONE, set),
  SETNX: stores(3, ONE, async (scope, args) => ((await set(scope, [...args, bulk('NX')])) === null ? 0 : 1)),
  SETEX: stores(4, ONE, setFor('setex', 'EX')),
  PSETEX: stores(4, ONE, setFor('psetex', 'PX')),
  GETSET: stores(3, ONE, (scope, args) => set(scope, [...args, bulk('GET')])),
  GETEX: writes(-2, ONE, getEx),
  GETDEL: writes(2, ONE, async (scope, args) => {
    const bytes = await scope.read(at(args, 0));
    if (bytes !== undefined) await scope.put(at(args, 0), undefined);
    return bytes ?? null;
  }),
  MGET: reads(-2, ALL, async (scope, args) => {
    const replies: Reply[] = [];
    for (const key of args) replies.push((await scope.read(key)) ?? null);
    return replies;
  }),
  MSET: stores(-3, PAIRS, mset),
  MSETNX: stores(-3, PAIRS, msetNx),
  APPEND: writes(3, ONE, append),
  STRLEN: reads(2, ONE, async (scope, args) => (await scope.get(at(args, 0)))?.content.size ?? 0),
  GETRANGE: reads(4, ONE, getRange),
  SUBSTR: reads(4, ONE, getRange),
  SETRANGE: writes(4, ONE, setRange),
  INCR: writes(2, ONE, (scope, args) => add(scope, at(args, 0), 1n)),
  DECR: writes(2, ONE, (scope, args) => add(scope, at(args, 0), -1n)),
  INCRBY: writes(3, ONE, (scope, args) => add(scope, at(args, 0), integerOf(args[1]))),
  DECRBY: writes(3, ONE, (scope, args) => add(scope, at(args, 0), -integerOf(args[1]))),
  INCRBYFLOAT: writes(3, ONE, addFloat),
};
