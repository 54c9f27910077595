import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { createServer } from 'node:net';
import path from 'node:path';
import { it } from 'node:test';
import { issueWebCertificate, newWebAuthority } from '../../src/io/tls/web-certificate.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { runRingfs } from '../support/processes/run-ringfs.ts';
import { ServerGroup } from '../support/processes/server-group.ts';
import { until } from '../support/processes/test-cluster.ts';

const NAME = 'files.example';
const PATIENT = ['--timeout', '300'];
const WAIT_MS = 300_000;

useCommandThread();

it('a server keeps the gateway of its cluster running, with a login and a renewed certificate', async (t) => {
  const group = await ServerGroup.make(1, 0);
  t.after(() => group.close());
  const file = (name: string) => path.join(group.root, name);
  writeFileSync(file('key'), (await runRingfs('key', 'new')).stdout, { mode: 0o600 });
  process.env['RINGFS_KEY_FILE'] = file('key');
  const server = group.start('s1', { flags: ['--key', file('key')] });
  await server.ready();
  const port = await freePorts(1);
  const attempt = (...args: string[]) => runRingfs(...args, '--servers', group.addresses());
  const run = async (...args: string[]) => {
    const { status, stdout, stderr } = await attempt(...args);
    assert.equal(status, 0, stdout + stderr);
    return stdout;
  };
  const hasRisk = (topic: string) =>
    until(topic, async () => (await attempt('status', '--json')).stdout.includes(`"${topic}"`), WAIT_MS);
  const pids = () =>
    [...server.stderr.matchAll(/"pid":(\d+).*the gateway is serving/g)].map(([, pid]) => Number(pid));
  const token = (await run('client', 'add', 'alice', '--root', '--token')).trim();
  const listing = (ca: string, password = token) =>
    new Promise((resolve) => {
      const headers = { host: NAME, depth: '0' };
      const options = { host: '127.0.0.1', port, path: '/dav/', method: 'PROPFIND', headers, agent: false };
      request({ ...options, ca, auth: `alice:${password}` }, (reply) => resolve(reply.resume().statusCode))
        .on('error', (error: NodeJS.ErrnoException) => resolve(error.code))
        .end();
    });

  const squatter = createServer().listen(port, '127.0.0.1').unref();
  await once(squatter, 'listening');
  const enable = ['gateway', 'enable', '--port', String(port), '--names', NAME, ...PATIENT];
  assert.match(await run(...enable, '--dry-run'), /^would serve/);
  assert.equal(await run('gateway', 'show'), 'the gateway is off\n');
  const refused = await attempt(...enable);
  assert.equal(refused.status, 1);
  assert.match(refused.stdout, /s1 cannot serve: .*another process uses the port/);
  await hasRisk('s1 gateway');

  squatter.close();
  await until('it listens', () => pids().length > 0, WAIT_MS);
  const authority = await run('gateway', 'show', '--certificate');
  await until('the token works', async () => (await listing(authority)) === 207, WAIT_MS);
  assert.equal(await listing(authority, 'wrong'), 401);

  const other = newWebAuthority(Date.now());
  const { cert, key } = issueWebCertificate(other, [NAME], Date.now() - 85 * 86_400_000);
  writeFileSync(file('both.pem'), key + cert);
  const before = pids();
  const shown = await run('gateway', 'enable', '--cert', file('both.pem'), '--json', ...PATIENT);
  await until('the new certificate is in use', async () => (await listing(other.cert)) === 207, WAIT_MS);
  assert.deepEqual(pids(), before);
  assert.equal(JSON.parse(shown).servers[0].state, 'serving');
  await hasRisk('gateway certificate ends');
  await run('meta', 'dump', '--out', file('dump'));
  const outputs = [shown, server.stderr, readFileSync(file('dump'), 'latin1')];
  assert.ok(!outputs.join().includes(key.split('\n')[2]!));

  process.kill(before.at(-1)!, 'SIGKILL');
  await until(
    'it is back',
    async () => pids().length > before.length && (await listing(other.cert)) === 207,
    WAIT_MS,
  );
  assert.equal(await run('gateway', 'disable', ...PATIENT), 'the gateway is off\n');
  assert.equal(await listing(other.cert), 'ECONNREFUSED');
});
