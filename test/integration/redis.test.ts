import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { createClient } from '@redis/client';
import { defined } from '../../src/base/assert.ts';
import { LEASE_TTL_MS } from '../../src/server/meta/limits.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { ServerGroup } from '../support/processes/server-group.ts';
import { environment, RINGFS_MAIN, TestCluster, until } from '../support/processes/test-cluster.ts';

describe('the key-value store of a cluster, with a client library', () => {
  let cluster: TestCluster;
  let url = '';
  before(async () => {
    const port = await freePorts(1);
    url = `redis://127.0.0.1:${port}`;
    cluster = await TestCluster.start('--redis-port', String(port));
  });
  after(() => cluster.remove());

  const open = async () =>
    await createClient({ url })
      .on('error', () => undefined)
      .connect();

  it('has the same data as the mount', async () => {
    const client = await open();
    assert.match(cluster.readyLine, new RegExp(`${url}$`));
    assert.equal(await client.set('greeting', 'hello', { expiration: { type: 'EX', value: 1000 } }), 'OK');
    assert.equal(readFileSync(cluster.path('.redis', '0', 'greeting'), 'utf8'), 'hello');
    writeFileSync(cluster.path('.redis', '0', 'greeting'), 'from the mount');
    assert.equal(await client.get('greeting'), 'from the mount');
    const large = 'x'.repeat(5 * 2 ** 20);
    await client.set('large', large);
    assert.equal(readFileSync(cluster.path('.redis', '0', 'large'), 'utf8'), large);
    await client.flushDb();
    assert.deepEqual(readdirSync(cluster.path('.redis', '0')), []);
    await client.close();
  });

  it('frees a lock with a script, which sees the changes of the mount', async () => {
    const client = await open();
    const script = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1]) or 0";
    const digest = await client.scriptLoad(script);
    await client.set('lock', 'mine');
    writeFileSync(cluster.path('.redis', '0', 'lock'), 'theirs');
    assert.equal(await client.evalSha(digest, { keys: ['lock'], arguments: ['mine'] }), 0);
    assert.equal(await client.evalSha(digest, { keys: ['lock'], arguments: ['theirs'] }), 1);
    await client.close();
  });

  it('executes pipelines and transactions', async () => {
    const client = await open();
    const counts = await Promise.all(Array.from({ length: 100 }, () => client.incr('n')));
    assert.deepEqual(
      counts,
      Array.from({ length: 100 }, (_, i) => i + 1),
    );
    assert.deepEqual(await client.multi().set('a', '1').incr('a').get('a').exec(), ['OK', 2, '2']);
    const keys: string[] = [];
    for await (const page of client.scanIterator({ COUNT: 1 })) keys.push(...page);
    assert.deepEqual(keys.sort(), ['a', 'n']);
    await client.close();
  });

  it('counts every acknowledged increment once while the leader dies', async () => {
    const client = await open();
    await client.set('total', '0');
    let stop = false;
    let counted = 0;
    const add = async (): Promise<void> => {
      while (!stop) {
        await client.incr('total');
        counted++;
      }
    };
    const adding = [add(), add(), add()];
    await until('increments are under way', () => counted > 20);
    const { pid } = await cluster.leader();
    process.kill(defined(pid ?? undefined, 'the pid of the leader'), 'SIGKILL');
    const before = counted;
    await until('increments go on', () => counted > before + 20);
    stop = true;
    await Promise.all(adding);
    assert.equal(await client.get('total'), String(counted));
    await client.close();
  });
});

describe('the key-value store while all metadata servers are gone', () => {
  let group: ServerGroup;
  let gateway: ChildProcess;
  after(async () => {
    gateway.kill('SIGKILL');
    await group.close();
  });

  it('answers clients that accept an older state', async () => {
    group = await ServerGroup.make(3);
    for (const id of group.founders) group.start(id);
    await group.healthy();
    const port = await freePorts(1);
    const address = `127.0.0.1:${port}`;
    const roles = ['--id=g1', '--roles=gateway', '--http-listen=none', `--servers=${group.addresses()}`];
    const redis = [`--redis-listen=${address}`, '--redis-max-staleness=3600'];
    gateway = spawn(process.execPath, [RINGFS_MAIN, 'server', ...roles, ...redis], {
      stdio: ['ignore', 'pipe', 'ignore'],
      env: environment(),
    });
    await once(defined(gateway.stdout ?? undefined, 'the output of the gateway'), 'data');

    const open = async () => await createClient({ url: `redis://${address}` }).connect();
    const [stale, current] = [await open(), await open()];
    await stale.sendCommand(['READONLY']);
    await current.set('a', 'before');
    assert.equal(await current.get('a'), 'before');

    for (const id of group.founders) await group.kill(id);
    // Until its lease ends, the gateway may answer everybody.
    await setTimeout(LEASE_TTL_MS);
    let answered = false;
    const waiting = current.get('a').finally(() => {
      answered = true;
    });
    for (let i = 0; i < 100; i++) assert.equal(await stale.get('a'), 'before');
    assert.equal(answered, false, 'other clients wait for a leader');

    for (const id of group.founders) group.start(id);
    assert.equal(await waiting, 'before');
    await current.set('a', 'after');
    assert.equal(await stale.get('a'), 'after');
    await Promise.all([stale.close(), current.close()]);
  });
});
