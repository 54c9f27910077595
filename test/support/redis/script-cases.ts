import path from 'node:path';
import { RECORDED_REPLIES } from './random-commands.ts';

/** Replies of Redis 7.0.15 to SCRIPT_CASES. record-replies.ts has written them. */
export const RECORDED_SCRIPT_REPLIES = path.join(path.dirname(RECORDED_REPLIES), 'script-replies.txt');

const run = (script: string, ...args: string[]): string[] => ['EVAL', script, '1', 'k', ...args];
const RETURN_1 = 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db';
const UNLOCK = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";

/** Commands for one connection to an empty server, in this order. */
export const SCRIPT_CASES: readonly (readonly string[])[] = [
  // A lock.
  ['SET', 'k', 'mine', 'NX', 'PX', '500000'],
  run(UNLOCK, 'theirs'),
  run(
    "return redis.call('pexpire', KEYS[1], ARGV[1] + 1000) and redis.call('pttl', KEYS[1]) > 600000",
    '700000',
  ),
  run(UNLOCK, 'mine'),
  run(UNLOCK, 'mine'),
  // From Lua to replies.
  run("return {1, 2.9, -2.9, true, false, 'a', {KEYS[1], {ARGV[1]}}, nil, 3}", 'x'),
  run('return 1, 2'),
  run('return'),
  run('return type -- a comment at the end'),
  run("return {redis.status_reply('FINE'), {ok = 1}, #KEYS, #ARGV, select('#', ...)}"),
  run("return redis.error_reply('MINE went wrong')"),
  run("return redis.error_reply('word')"),
  run("return {err = 'as it is'}"),
  // From replies to Lua.
  run(
    "return {type(redis.call('get', 'none')), redis.call('set', KEYS[1], 7).ok, redis.call('incr', KEYS[1])}",
  ),
  run(
    "return {redis.call('mget', KEYS[1], 'none'), #redis.call('time'), redis.call('ping'), redis.call('echo', 1)}",
  ),
  // Numbers.
  run(
    "redis.call('mset', 'a', 1700000000000123, 'b', 10 / 2, 'c', 0.25) return redis.call('mget', 'a', 'b', 'c')",
  ),
  run("return {10 / 2 .. '', tostring(1e15), 2 ^ 53 - 1, unpack({1, 2})}"),
  // Libraries.
  run('return cjson.encode({cjson.decode(ARGV[1]).a, bit.bxor(5, 1)})', '{"a":[1,"x"]}'),
  run(
    "return {cmsgpack.unpack(cmsgpack.pack({1, 'x'})), struct.size('>I2'), redis.sha1hex(''), redis.replicate_commands()}",
  ),
  // Errors. Earlier changes stay.
  run("redis.call('set', KEYS[1], 'text')\nredis.call('incr', KEYS[1])\nredis.call('del', KEYS[1])"),
  ['GET', 'k'],
  run("return redis.pcall('incr', KEYS[1])"),
  run("return {pcall(redis.call, 'incr', KEYS[1])}"),
  run("\n\nerror('mine')"),
  run("error({err = 'CODE mine'})"),
  run('return nothing'),
  run('local t = nil return t.x'),
  run('x = 1'),
  run("redis.call('get')"),
  run("redis.call('get', {})"),
  run('redis.call()'),
  run('return +'),
  run('end, function()'),
  ['EVAL', 'return 1', '2', 'k'],
  ['EVAL', 'return 1', '-1'],
  ['EVAL', 'return 1', 'x'],
  ['EVAL', 'return 1'],
  // SELECT ends with the script.
  run("redis.call('select', 3) redis.call('set', KEYS[1], 'three') return redis.call('get', KEYS[1])"),
  ['GET', 'k'],
  // Scripts that only read.
  ['EVAL_RO', "return redis.call('get', KEYS[1])", '1', 'k'],
  ['EVAL_RO', "redis.call('del', KEYS[1])", '1', 'k'],
  run("#!lua flags=no-writes\nredis.call('del', KEYS[1])"),
  run('#!lua flags=other\nreturn 1'),
  run('#!js\nreturn 1'),
  // The cache.
  ['SCRIPT', 'FLUSH'],
  ['EVALSHA', RETURN_1, '0'],
  ['SCRIPT', 'LOAD', 'return 1'],
  ['SCRIPT', 'LOAD', 'return +'],
  ['SCRIPT', 'EXISTS', RETURN_1, 'other'],
  ['EVALSHA', RETURN_1.toUpperCase(), '0'],
  ['SCRIPT', 'KILL'],
  ['SCRIPT', 'LOAD'],
  // In a transaction.
  ['MULTI'],
  ['SCRIPT', 'FLUSH', 'SYNC'],
  ['EVALSHA', RETURN_1, '0'],
  ['EVAL', 'return 1', '0'],
  ['EVALSHA_RO', RETURN_1, '0'],
  ['SET', 'k', '1'],
  run("return redis.call('incr', KEYS[1])"),
  ['EXEC'],
];
