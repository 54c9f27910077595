import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { LuaEngine, SCRIPT_TIME_MS_MAX } from '../../../../src/io/lua/lua-engine.ts';
import { ScriptStopped } from '../../../../src/ports/script-engine.ts';
import { sharedMemoryMeta } from '../../../support/meta/memory-meta-service.ts';
import { Cluster, HandTimers } from '../../../support/mount/vfs-fixture.ts';
import { recorded } from '../../../support/redis/random-commands.ts';
import { RedisFixture } from '../../../support/redis/redis-fixture.ts';
import { RECORDED_SCRIPT_REPLIES, SCRIPT_CASES } from '../../../support/redis/script-cases.ts';

describe('scripts', () => {
  it('answer as Redis does', async () => {
    const client = new RedisFixture().client();
    const got: string[] = [];
    for (const command of SCRIPT_CASES) got.push(JSON.stringify(recorded(await client.ask(command), 300)));
    assert.deepEqual(got, readFileSync(RECORDED_SCRIPT_REPLIES, 'utf8').trimEnd().split('\n'));
  });

  it('keep every byte of keys, arguments and their source', async () => {
    const all = String.fromCharCode(...Array.from({ length: 256 }, (_, i) => i));
    const client = new RedisFixture().client();
    const script = "redis.call('set', KEYS[1], ARGV[1] .. '\xff') return redis.call('get', KEYS[1])";
    assert.equal(await client.ask(['EVAL', script, '1', '\0\xfe', all]), `${all}\xff`);
    assert.equal(await client.ask(['GET', '\0\xfe']), `${all}\xff`);
  });

  it('reach nothing of the host, and load no bytecode', async () => {
    const client = new RedisFixture().client();
    const names = ['io', 'require', 'dofile', 'loadfile', 'package', 'debug', 'print', 'getfenv'];
    const script = `local found = {}
      for _, name in ipairs(ARGV) do found[#found + 1] = rawget(_G, name) and name end
      for name in pairs(os) do found[#found + 1] = name end
      return {found, loadstring(string.dump(function() end)) == nil}`;
    assert.deepEqual(await client.ask(['EVAL', script, '0', ...names]), [['clock'], 1]);
  });

  for (const [what, rest, error] of [
    [
      'needs a type that is not there',
      "redis.pcall('lpush', 'l', 1)",
      /cannot call 'LPUSH'.*no hashes, lists/,
    ],
    ['uses too many keys', "for i = 1, 300 do redis.pcall('get', i) end", /at most 250 keys/],
    ['needs too much memory', "local s = 'x' while true do s = s .. s end", /more memory than the 64 MiB/],
  ] as const) {
    it(`change nothing if one ${what}, and others go on`, async () => {
      const script = ['EVAL', `redis.call('set', 'a', 1) ${rest}`, '0'];
      const replies = await new RedisFixture().client().pipeline(script, 'GET a', ['EVAL', 'return 1', '0']);
      assert.match(String(replies[0]), error);
      assert.deepEqual(replies.slice(1), [null, 1]);
    });
  }

  it('refuse replies that contain themselves, and types of RESP3', async () => {
    const client = new RedisFixture().client();
    const ask = async (script: string): Promise<string> => String(await client.ask(['EVAL', script, '0']));
    assert.match(
      await ask('local t = {} t[1] = t return t'),
      /^-ERR the reply has tables of more than 16 levels/,
    );
    assert.match(await ask('return {map = {}}'), /^-ERR .* cannot return the RESP3 type map/);
    assert.match(await ask('redis.setresp(3)'), /^-ERR .* only RESP2/);
  });

  it('with keys that they do not name share a commit only as far as it holds them', async () => {
    const client = new RedisFixture().client();
    const fill = (prefix: string): string[] => [
      'EVAL',
      "for i = 1, 200 do redis.call('set', ARGV[1] .. i, i, 'ex', 1000) end return 1",
      '0',
      prefix,
    ];
    assert.deepEqual(await client.pipeline(fill('a'), fill('b'), fill('c'), 'DBSIZE'), [1, 1, 1, 600]);
    const replies = await client.pipeline('MULTI', fill('d'), fill('e'), 'EXEC', 'DBSIZE');
    assert.match(String(replies[3]), /too many keys for one atomic command/);
    assert.equal(replies[4], 600);
  });

  it('of two gateways are atomic, also on keys that they do not name', async () => {
    const wait = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
    const cluster = new Cluster(sharedMemoryMeta({ hooks: { beforeRead: wait, beforeCommit: wait } }));
    const gateways = [new RedisFixture(undefined, cluster), new RedisFixture(undefined, cluster)];
    const script = `local n = (redis.call('get', 'n') or 0) + 1 redis.call('set', 'n', n) return n`;
    const count = async (gateway: RedisFixture): Promise<unknown[]> => {
      const replies: unknown[] = [];
      for (let i = 0; i < 20; i++) replies.push(await gateway.client().ask(['EVAL', script, '0']));
      return replies;
    };
    const counts = (await Promise.all([...gateways, ...gateways].map(count))).flat() as number[];
    assert.deepEqual(
      counts.sort((a, b) => a - b),
      Array.from({ length: 80 }, (_, i) => i + 1),
    );
    assert.ok(gateways.some(({ service }) => service.stats().retries > 0));
  });
});

describe('the time of a script', () => {
  const script = (text: string) => ({ source: Buffer.from(text), name: 'test' });

  for (const [what, text] of [
    ['catches every error', 'while true do pcall(function() while true do end end) end'],
    ['is inside one library call', "string.find(string.rep('a', 200), string.rep('a*', 30) .. 'b')"],
  ] as const) {
    it(`ends also if it ${what}`, async () => {
      const timers = new HandTimers();
      const engine = new LuaEngine(timers);
      const command = async (): Promise<null> => {
        setImmediate(() => timers.advance(SCRIPT_TIME_MS_MAX));
        return null;
      };
      const call = { keys: [], args: [], command };
      await assert.rejects(engine.run(script(`redis.call('ping') ${text}`), call), ScriptStopped);
      assert.equal(await engine.run(script('return 1'), call), 1);
      await engine.close();
    });
  }

  it('does not pass while a command waits for the cluster', async () => {
    const timers = new HandTimers();
    const command = async (): Promise<number> => {
      timers.advance(2 * SCRIPT_TIME_MS_MAX);
      return 7;
    };
    const reply = new LuaEngine(timers).run(script("return redis.call('ping')"), {
      keys: [],
      args: [],
      command,
    });
    assert.equal(await reply, 7);
  });
});
