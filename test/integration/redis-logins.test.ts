import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, before, describe, it, type TestContext } from 'node:test';
import { createClient } from '@redis/client';
import { connect, type RingFs } from '../../src/library/index.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { PeopleSite } from '../support/processes/people-site.ts';
import { until } from '../support/processes/test-cluster.ts';

useCommandThread();

/** The cases are the life of one cluster, in order. The test's user needs no login. */
describe('people who log in to Redis', () => {
  let site: PeopleSite;
  let files: RingFs;
  const tokens = new Map<string, string>();

  async function connection(t: TestContext, name?: string) {
    const login = name === undefined ? {} : { username: name, password: tokens.get(name)! };
    const socket = { reconnectStrategy: false as const };
    const client = createClient({ url: `redis://${site.redisAddress}`, RESP: 3, socket, ...login });
    await client.on('error', () => {}).connect();
    t.after(() => client.isOpen && client.destroy());
    /** Commands of one call leave together. An error is its first word. */
    const ask = (...lines: (string | string[])[]): Promise<unknown[]> =>
      Promise.all(
        lines.map((line) =>
          client
            .sendCommand(typeof line === 'string' ? line.split(' ') : line)
            .catch((error: Error) => `-${error.message.split(' ')[0]}`),
        ),
      );
    return Object.assign(ask, { client });
  }

  const auth = (name: string): string => `AUTH ${name} ${tokens.get(name)}`;
  const rightsOf = async (path: string): Promise<string> => {
    const { uid, mode } = await files.stat(path);
    return `${uid} ${mode.toString(8)}`;
  };

  before(async () => {
    site = await PeopleSite.make();
    await site.start(1);
    files = await connect({ servers: [site.group.addresses()], keyFile: site.file('cluster.key') });
    await files.setAttributes('/', { mode: 0o1777 });
    await files.mkdir('/project');
    await files.setAttributes('/project', { uid: 4003 });
    const names = {
      ann: ['--squash', '4001:4001'],
      bob: ['--squash', '4002:4002'],
      reader: ['--root', '--read-only'],
      guest: ['--squash', '4003:4003', '--path', '/project'],
    };
    for (const [name, flags] of Object.entries(names)) {
      tokens.set(name, await site.token('add', name, '--token', ...flags));
    }
  });
  after(async () => {
    await files?.close();
    await site.close();
  });

  it('have nothing until an administrator opens a database', async (t) => {
    const [root, ann] = [await connection(t), await connection(t, 'ann')];
    assert.deepEqual(await ann('SET key 1'), ['-NOPERM']);
    assert.deepEqual(await root('SET secret 1', 'SELECT 1', 'SET secret 1'), ['OK', 'OK', 'OK']);
    assert.deepEqual(await ann('GET secret', 'EXISTS secret', 'KEYS *', 'DBSIZE'), Array(4).fill('-NOPERM'));
    assert.doesNotMatch(String(await ann('INFO keyspace')), /db0/);
    assert.equal(await rightsOf('/.redis/0/secret'), '0 600');
    await files.setAttributes('/.redis', { mode: 0o711 });
    await files.setAttributes('/.redis/0', { mode: 0o1777 });
  });

  it('have the rights of each file, also side by side, in transactions and in scripts', async (t) => {
    const [ann, bob] = [await connection(t, 'ann'), await connection(t, 'bob')];
    assert.deepEqual(await ann('SET hers 1', 'SET secret 2', 'COPY secret mine'), [
      'OK',
      '-NOPERM',
      '-NOPERM',
    ]);
    assert.deepEqual(await ann('SELECT 1', 'GET secret', 'SELECT 0', 'GET hers', 'GET none'), [
      'OK',
      '-NOPERM',
      'OK',
      '1',
      null,
    ]);
    assert.equal(await rightsOf('/.redis/0/hers'), '4001 644');
    const both = await Promise.all([
      ann('INCR hers', 'INCR hers'),
      bob('INCR hers', 'SET his 1', 'DEL hers'),
    ]);
    assert.deepEqual(both, [
      [2, 3],
      ['-NOPERM', 'OK', '-NOPERM'],
    ]);
    assert.equal((await bob('MULTI', 'SET his 2', 'SET hers 9', 'EXEC')).at(-1), '-NOPERM');
    const script = "redis.call('set', 'his', 3); return redis.pcall('get', 'secret')";
    assert.deepEqual(await bob(['EVAL', script, '0'], 'SCRIPT FLUSH', 'FLUSHDB'), Array(3).fill('-NOPERM'));
    assert.deepEqual(await bob('MGET his hers', 'KEYS *', 'DBSIZE'), [
      ['1', '3'],
      ['hers', 'his', 'secret'],
      3,
    ]);
    assert.deepEqual(await ann('COPY hers copy'), [1]);
    assert.equal(await rightsOf('/.redis/0/copy'), '4001 600');
    await until(
      'history names her',
      async () => (await files.history.versions('/.redis/0/hers').next()).value?.key === 'ann',
    );
  });

  it('change their login only between commands, and notice each other in a watch', async (t) => {
    const [one, bob] = [await connection(t, 'ann'), await connection(t, 'bob')];
    assert.deepEqual(await one('GET copy', auth('bob'), 'GET copy', auth('ann'), 'GET copy'), [
      '3',
      'OK',
      '-NOPERM',
      'OK',
      '3',
    ]);
    assert.deepEqual(await one(`AUTH bob ${tokens.get('ann')}`, 'AUTH bob wrong'), [
      '-WRONGPASS',
      '-WRONGPASS',
    ]);
    await site.audited({ audit: 'login', target: 'redis', outcome: 'refused' });
    assert.deepEqual(await one('MULTI', auth('bob'), 'EXEC'), ['OK', '-ERR', '-EXECABORT']);
    assert.equal((await one('WATCH hers', auth('bob'), 'MULTI', 'EXEC', auth('ann'))).at(-2), '-EXECABORT');
    await one('WATCH absent');
    await bob('SET absent 1');
    await bob('DEL absent');
    assert.equal((await one('MULTI', 'SET hers 0', 'EXEC')).at(-1), null);
  });

  it('stay within --read-only and --path, where expired keys go too', async (t) => {
    const [reader, guest] = [await connection(t, 'reader'), await connection(t, 'guest')];
    const changes = ['SET new 1', 'DEL secret', 'EXPIRE secret 1', 'FLUSHALL'];
    assert.deepEqual(await reader('GET secret', ...changes), ['1', ...Array(4).fill('-NOPERM')]);
    assert.deepEqual(await guest('GET his', 'SET a 1', 'FLUSHALL', 'SET brief 1 PX 500'), [
      null,
      'OK',
      'OK',
      'OK',
    ]);
    assert.equal(await rightsOf('/project/.redis/0/brief'), '4003 1644');
    await until('the file has gone', async () => (await files.stat('/project/.redis/0')).size === 0);
  });

  it('follow changed rights, and lose an idle connection with their token', async (t) => {
    const ann = await connection(t, 'ann');
    await site.ok('client', 'set', 'ann', '--read-only');
    await until('she may only read', async () => (await ann('SET hers 1'))[0] === '-NOPERM');
    const ended = once(ann.client, 'error');
    await site.ok('client', 'revoke', 'ann');
    await ended;
    await assert.rejects(connection(t, 'ann'), /WRONGPASS/);
  });
});
