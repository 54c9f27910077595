import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { CURSORS_MAX } from '../../../../src/protocols/redis/limits.ts';
import { encodeReply } from '../../../../src/protocols/redis/resp/reply.ts';
import {
  RECORDED_COMMANDS,
  RECORDED_REPLIES,
  RECORDED_SEEDS,
  randomCommands,
  recorded,
} from '../../../support/redis/random-commands.ts';
import { RedisFixture, request } from '../../../support/redis/redis-fixture.ts';

describe('commands', () => {
  const replies = readFileSync(RECORDED_REPLIES, 'utf8').trimEnd().split('\n');

  RECORDED_SEEDS.forEach((seed, i) => {
    it(`answer as Redis does, seed ${seed}`, async () => {
      const client = new RedisFixture().client();
      const commands = randomCommands(seed, RECORDED_COMMANDS);
      for (const [j, command] of commands.entries()) {
        const wanted = replies[i * RECORDED_COMMANDS + j];
        const got = JSON.stringify(recorded(await client.ask(command)));
        assert.equal(got, wanted, `command ${j}: ${command.join(' ').slice(0, 200)}`);
      }
    });
  });

  it('add decimal numbers exactly', async () => {
    const client = new RedisFixture().client();
    assert.deepEqual(await client.pipeline('SET f 0.1', 'INCRBYFLOAT f 0.2', 'INCRBYFLOAT f -0.3'), [
      'OK',
      '0.3',
      '0',
    ]);
  });

  it('refuse types that are not there', async () => {
    const reply = await new RedisFixture().client().ask('HSET a b c');
    assert.match(String(reply), /^-ERR unknown command 'HSET': RingFS stores strings/);
  });

  it('tell in INFO what is stored and what was asked', async () => {
    const client = new RedisFixture().client();
    await client.pipeline('SET a 12 EX 1000', 'SET b 1 EX 1000', 'SET c 1');
    await client.pipeline('MGET a b none', 'GET c');
    const lines = String(await client.ask('INFO memory STATS keyspace')).split('\r\n');
    for (const line of [
      'used_memory:7',
      'keyspace_hits:3',
      'keyspace_misses:1',
      'total_commands_processed:6',
    ]) {
      assert.ok(lines.includes(line), line);
    }
    assert.match(lines.at(-2) ?? '', /^db0:keys=3,expires=2,avg_ttl=[1-9]\d+$/);
    assert.ok(!lines.includes('# Server'));
  });

  it('describe themselves with the ten fields of Redis 7', async () => {
    const client = new RedisFixture().client();
    const all = (await client.ask('COMMAND')) as unknown[][];
    assert.deepEqual(new Set(all.map(({ length }) => length)), new Set([10]));
    const some = (await client.ask('COMMAND INFO mset eval ping')) as unknown[][];
    assert.deepEqual(
      some.map((fields) => fields.slice(3, 6).join()),
      ['1,-1,2', '0,0,0', '0,0,0'],
    );
  });

  it('abort a transaction with the null array, and end it with QUIT', async () => {
    const session = new RedisFixture().service.open();
    const commands = ['WATCH k', 'SET k 1', 'MULTI', 'EXEC', 'MULTI', 'QUIT', 'EXEC'];
    const parts: Uint8Array[] = [];
    for (const { reply } of await session.run(commands.map(request))) encodeReply(reply, 2, parts);
    assert.equal(Buffer.concat(parts).toString(), '+OK\r\n+OK\r\n+OK\r\n*-1\r\n+OK\r\n+OK\r\n');
    assert.ok(session.ended);
  });

  it('refuse MSETNX with a key that lacks its value, also if another key exists', async () => {
    const replies = await new RedisFixture().client().pipeline('SET a 1', 'MSETNX a 2 b');
    assert.deepEqual(replies, ['OK', "-ERR wrong number of arguments for 'msetnx' command"]);
  });

  it('match patterns as Redis does', async () => {
    const client = new RedisFixture().client();
    await client.ask('MSET hello 1 hallo 2 hxllo 3 h*llo 4 hllo 5');
    const keys = async (pattern: string): Promise<unknown> => await client.ask(`KEYS ${pattern}`);
    assert.deepEqual(await keys('h?llo'), ['h*llo', 'hallo', 'hello', 'hxllo']);
    assert.deepEqual(await keys('h[ae]llo'), ['hallo', 'hello']);
    assert.deepEqual(await keys('h[^a-e]llo'), ['h*llo', 'hxllo']);
    assert.deepEqual(await keys('h\\*llo'), ['h*llo']);
    assert.deepEqual(await keys('*ll*'), ['h*llo', 'hallo', 'hello', 'hllo', 'hxllo']);
  });
});

describe('a scan', () => {
  it('returns each key once, also while others appear and go', async () => {
    const client = new RedisFixture().client();
    for (let i = 0; i < 300; i += 100) {
      await client.pipeline(...Array.from({ length: 100 }, (_, j) => `SET key:${i + j} x`));
    }
    const seen: unknown[] = [];
    for (let cursor = '0', first = true; first || cursor !== '0'; first = false) {
      const [next, keys] = (await client.ask(`SCAN ${cursor} COUNT 37 MATCH key:*`)) as [string, string[]];
      seen.push(...keys);
      await client.ask(`SET other:${seen.length} x`);
      cursor = next;
    }
    assert.equal(seen.length, 300);
    assert.equal(new Set(seen).size, 300);
  });

  it('outlives long and abandoned scans of another client, and may repeat a step', async () => {
    const fixture = new RedisFixture();
    const [client, other] = [fixture.client(), fixture.client()];
    await client.ask('MSET a 1 b 1 c 1');
    const [cursor] = (await client.ask('SCAN 0 COUNT 1')) as [string];
    await other.pipeline(...Array.from({ length: 2 * CURSORS_MAX + 1 }, () => 'SCAN 0 COUNT 1'));
    const steps = await client.pipeline(`SCAN ${cursor}`, `SCAN ${cursor}`);
    assert.deepEqual(steps, Array(2).fill(['0', ['b', 'c']]));
  });

  it('refuses a cursor of another gateway', async () => {
    const first = new RedisFixture();
    const second = new RedisFixture(undefined, first.cluster).client();
    await second.pipeline('MSET a 1 b 1 c 1', 'SCAN 0 COUNT 2');
    const [cursor] = (await first.client().ask('SCAN 0 COUNT 1')) as [string];
    assert.match(String(await second.ask(`SCAN ${cursor}`)), /^-ERR invalid cursor/);
  });

  it('refuses a cursor that it never gave', async () => {
    assert.match(
      String(await new RedisFixture().client().ask('SCAN 77')),
      /^-ERR invalid cursor.*begin again/,
    );
  });
});
