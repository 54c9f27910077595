import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, describe, it } from 'node:test';
import { GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import type { Transport } from '@modelcontextprotocol/sdk/shared/transport.js';
import { createClient } from '@redis/client';
import { ownKeyFile } from '../../src/io/os/own-clusters.ts';
import { certificateFor } from '../support/net/test-certificate.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { environment, RINGFS_MAIN, ringfs, TestCluster } from '../support/processes/test-cluster.ts';

const [STRANGER, FRIEND] = [65_534, 65_533];
const certificate = certificateFor('localhost');
const trust = { ca: certificate.cert, servername: 'localhost' };

/** Sends bytes to a port as another user. Returns all that comes back. */
function askAs(uid: number, port: number, bytes: string): string {
  const script = `exec 3<>/dev/tcp/127.0.0.1/${port}; cat >&3; cat <&3`;
  return spawnSync('bash', ['-c', script], { uid, gid: uid, cwd: '/', input: bytes, encoding: 'utf8' })
    .stdout;
}

const http = (line: string): string => `${line} HTTP/1.0\r\nHost: localhost\r\n\r\n`;

/** fetch() has no option for an authority. */
async function trustingFetch(
  url: string | URL,
  { method, headers, body }: RequestInit = {},
): Promise<Response> {
  const sent = request(url, {
    method,
    headers: Object.fromEntries(new Headers(headers)),
    agent: false,
    ...trust,
  });
  const [answer] = (await once(sent.end(body), 'response')) as [IncomingMessage];
  const type = answer.headers['content-type'] ?? '';
  return new Response(await text(answer), {
    status: answer.statusCode ?? 0,
    headers: { 'content-type': type },
  });
}

describe('rights at the protocols of a cluster', () => {
  let cluster: TestCluster;
  let port = 0;
  const stops: (() => unknown)[] = [];
  const file = (name: string): string => path.join(cluster.data, name);
  const tlsFlags = (): string[] => ['--http-cert', file('tls.crt'), '--http-key', file('tls.key')];
  const servers = (): string => `127.0.0.1:${port + 7}`;

  /** Starts a command in a shell that has the key of the administrator. Returns its ready line. */
  async function started(...args: string[]): Promise<string> {
    const env = { ...environment(), RINGFS_KEY_FILE: ownKeyFile(cluster.data) };
    const child = spawn(process.execPath, [RINGFS_MAIN, ...args], {
      stdio: ['ignore', 'pipe', 'ignore'],
      env,
    });
    stops.push(() => child.kill('SIGKILL'));
    return String(await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]));
  }

  before(async () => {
    port = await freePorts(8);
    const protocols = [`--http-port=${port}`, `--s3-port=${port + 1}`, `--redis-port=${port + 2}`];
    cluster = await TestCluster.start(
      '--nodes=1',
      `--base-port=${port + 7}`,
      ...protocols,
      `--local-users=${FRIEND}`,
    );
    writeFileSync(file('tls.crt'), certificate.cert);
    writeFileSync(file('tls.key'), certificate.key);
    writeFileSync(cluster.path('private'), 'salaries', { mode: 0o600, flush: true });
    for (const bucket of ['public', 'bucket']) {
      await fetch(`http://127.0.0.1:${port + 1}/${bucket}`, { method: 'PUT' });
    }
  });
  after(async () => {
    for (const stop of stops.reverse()) await stop();
    await cluster.remove();
  });

  it('without a login, other users of the machine get nothing', {
    skip: process.getuid?.() !== 0 && 'needs root',
  }, async () => {
    assert.match(await started('mcp', servers(), `--listen=127.0.0.1:${port + 3}`), /^ready/);
    const asked = [
      [port, http('GET /v1/files/private')],
      [port, http('GET /')],
      [port + 1, http('PUT /bucket/new')],
      [port + 2, 'SET new 1\r\nQUIT\r\n'],
      [port + 3, http('POST /mcp')],
    ] as const;
    const refusal = /^(HTTP\/1.1 403|-DENIED).*user 65534 is not served.*--local-users/s;
    for (const [protocol, bytes] of asked) assert.match(askAs(STRANGER, protocol, bytes), refusal);
    assert.match(askAs(STRANGER, port, http('DELETE /v1/files/private')), refusal);
    assert.match(askAs(STRANGER, port, http('GET /healthz')), /^HTTP\/1.1 200/);
    for (const uid of [0, FRIEND]) {
      assert.match(askAs(uid, port, http('GET /v1/files/private')), /salaries$/);
      assert.match(askAs(uid, port + 1, http('GET /bucket/new')), /NoSuchKey/);
      assert.equal(askAs(uid, port + 2, 'GET new\r\nQUIT\r\n'), '$-1\r\n+OK\r\n');
    }
  });

  it('S3 and Redis have TLS', async () => {
    const protocols = [
      `--s3-listen=127.0.0.1:${port + 4}`,
      `--redis-listen=127.0.0.1:${port + 5}`,
      '--s3-tls',
      '--redis-tls',
    ];
    const gateway = ['--id=g1', '--roles=gateway', `--servers=${servers()}`, '--http-listen=none'];
    assert.match(await started('server', ...gateway, ...protocols, ...tlsFlags()), /S3 at https:.* rediss:/);
    const s3 = new S3Client({
      endpoint: `https://127.0.0.1:${port + 4}`,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials: { accessKeyId: 'any', secretAccessKey: 'any' },
      defaultsMode: 'standard',
      requestHandler: { httpsAgent: trust },
    });
    stops.push(() => s3.destroy());
    const object = { Bucket: 'bucket', Key: 'sealed' };
    await s3.send(new PutObjectCommand({ ...object, Body: 'over TLS' }));
    assert.equal(await (await s3.send(new GetObjectCommand(object))).Body?.transformToString(), 'over TLS');
    const redis = await createClient({
      url: `rediss://127.0.0.1:${port + 5}`,
      socket: { tls: true, ...trust },
    }).connect();
    stops.push(() => redis.destroy());
    await redis.set('sealed', 'over TLS');
    assert.equal(await redis.get('sealed'), 'over TLS');
  });

  it('MCP has TLS, and only the rights of its --key, also after that was renewed', async () => {
    const add = (...flags: string[]) => ringfs('client', 'add', 'model', ...flags, '--data', cluster.data);
    add('--root', '--read-only', '--path', '/public');
    const { stdout, stderr } = add();
    assert.match(stderr, /may only read \/public as root, as before/);
    writeFileSync(file('model.key'), stdout, { mode: 0o600 });
    const listen = `--listen=127.0.0.1:${port + 6}`;
    const ready = await started('mcp', servers(), '--key', file('model.key'), listen, ...tlsFlags());
    const url = new URL(/https:\S+/.exec(ready)?.[0] ?? ready);
    const model = new Client({ name: 'test', version: '1' });
    await model.connect(new StreamableHTTPClientTransport(url, { fetch: trustingFetch }) as Transport);
    stops.push(() => model.close());
    const call = async (name: string, input: object): Promise<string> =>
      JSON.stringify(await model.callTool({ name, arguments: { ...input } }));
    assert.match(await call('remove_file', { path: '/private' }), /ENOENT/);
    assert.match(await call('make_folder', { path: '/new' }), /EROFS/);
    assert.equal(readFileSync(cluster.path('private'), 'utf8'), 'salaries');
  });
});
