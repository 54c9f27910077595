import path from 'node:path';
import { type Random, seededRandom } from '../../../src/base/random.ts';

/** Replies of Redis 7.0.15. record-replies.ts has written them. */
export const RECORDED_REPLIES = path.join(
  import.meta.dirname.replace('/dist/test/', '/test/'),
  'redis-replies.txt',
);
export const RECORDED_SEEDS = [1, 2, 3, 4, 5, 6] as const;
export const RECORDED_COMMANDS = 300;

type Maker = (random: Random) => readonly string[];

const KEYS = ['a', 'b', 'c', 'dir/name', '%', '..'];
const VALUES = [
  '',
  '0',
  '1',
  '-7',
  '3.25',
  'text',
  'a longer text',
  '9223372036854775807',
  '1e3',
  ' 1',
  '01',
  'x'.repeat(9000),
];
const NUMBERS = ['0', '1', '-1', '3', '-3', '12', '1000', 'x', '', '9223372036854775808', '1.5'];

const pick = <T>(random: Random, list: readonly T[]): T => list[random.below(list.length)] as T;
const key = (random: Random): string => pick(random, KEYS);
const value = (random: Random): string => pick(random, VALUES);
const number = (random: Random): string => pick(random, NUMBERS);
/** Times that cannot pass during a test, and invalid ones. */
const time = (random: Random): string => pick(random, ['1000', '5000', '100000', '0', '-1', 'x']);
const some = (random: Random, from: readonly string[]): string[] => from.filter(() => random.below(3) === 0);

const MAKERS: readonly Maker[] = [
  (r) => ['GET', key(r)],
  (r) => ['SET', key(r), value(r)],
  (r) => ['SET', key(r), value(r), ...some(r, ['NX', 'XX', 'GET', 'KEEPTTL', 'bogus'])],
  (r) => ['SET', key(r), value(r), 'EX', time(r)],
  (r) => ['SETNX', key(r), value(r)],
  (r) => ['SETEX', key(r), time(r), value(r)],
  (r) => ['GETSET', key(r), value(r)],
  (r) => ['GETDEL', key(r)],
  (r) => ['GETEX', key(r), ...pick(r, [[], ['PERSIST'], ['EX', time(r)], ['bogus']])],
  (r) => ['MGET', key(r), key(r), key(r)],
  (r) => ['MSET', key(r), value(r), key(r), value(r)],
  (r) => ['MSETNX', key(r), value(r), key(r), value(r)],
  (r) => ['APPEND', key(r), value(r)],
  (r) => ['STRLEN', key(r)],
  (r) => ['GETRANGE', key(r), number(r), number(r)],
  (r) => ['SETRANGE', key(r), number(r), value(r)],
  (r) => [pick(r, ['INCR', 'DECR']), key(r)],
  (r) => [pick(r, ['INCRBY', 'DECRBY']), key(r), number(r)],
  (r) => ['INCRBYFLOAT', 'float', pick(r, ['0.5', '-3', '5.0e3', 'x', '10.25'])],
  (r) => ['SET', 'float', pick(r, ['0.25', '-1.5', '3.0e2', 'x'])],
  (r) => [pick(r, ['DEL', 'UNLINK', 'EXISTS', 'TOUCH']), key(r), key(r)],
  (r) => ['TYPE', key(r)],
  (r) => [pick(r, ['RENAME', 'RENAMENX']), key(r), key(r)],
  (r) => ['COPY', key(r), key(r), ...some(r, ['REPLACE'])],
  (r) => [
    pick(r, ['EXPIRE', 'PEXPIRE']),
    key(r),
    pick(r, ['100000', '5000000', '0', 'x']),
    ...some(r, ['NX', 'XX', 'GT', 'LT']),
  ],
  (r) => ['PERSIST', key(r)],
  (r) => ['SELECT', pick(r, ['0', '0', '1', '16', 'x'])],
  (r) => ['ECHO', value(r)],
  (r) => [pick(r, ['GET', 'SET', 'MGET', 'INCR'])],
  () => ['MULTI'],
  () => ['EXEC'],
  () => ['EXEC'],
  () => ['DISCARD'],
  (r) => ['WATCH', key(r)],
  () => ['UNWATCH'],
];

/** A reply as it is recorded: long texts and inexact numbers are shortened. */
export function recorded(reply: unknown, lengthMax = 100): unknown {
  if (reply instanceof Error) return `-${reply.message}`;
  if (Array.isArray(reply)) return reply.map((item) => recorded(item, lengthMax));
  if (typeof reply === 'string' && reply.length > lengthMax) {
    return `${reply.slice(0, 8)}... (${reply.length})`;
  }
  return typeof reply === 'number' && !Number.isSafeInteger(reply) ? 'large' : reply;
}

/** Commands whose replies do not depend on the time of the call. */
export function randomCommands(seed: number, count: number): (readonly string[])[] {
  const random = seededRandom(seed);
  return Array.from({ length: count }, () => pick(random, MAKERS)(random));
}
