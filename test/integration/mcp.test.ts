import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, describe, it } from 'node:test';
import * as current from '@modelcontextprotocol/client';
import { StdioClientTransport as CurrentStdio } from '@modelcontextprotocol/client/stdio';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import type { Transport } from '@modelcontextprotocol/sdk/shared/transport.js';
import { freePorts } from '../support/processes/free-ports.ts';
import { environment, RINGFS_MAIN, ringfs, TestCluster } from '../support/processes/test-cluster.ts';

const TOKEN = 'a-token-of-this-test';

describe('ringfs mcp', () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.start();
    mkdirSync(cluster.path('projects'));
    writeFileSync(cluster.path('secret'), 'secret');
  });
  after(() => cluster.remove());

  const ask = async <T>(client: Client, name: string, input: Record<string, unknown> = {}): Promise<T> => {
    const { content, isError } = await client.callTool({ name, arguments: input });
    const text = (content as { text: string }[])[0]?.text ?? '';
    assert.notEqual(isError, true, text);
    return JSON.parse(text) as T;
  };

  /** Starts an HTTP server of `ringfs mcp`. The caller ends it. */
  const listen = async (address: string, ...args: string[]): Promise<ChildProcess> => {
    const all = [
      RINGFS_MAIN,
      'mcp',
      '--data',
      cluster.data,
      '--root',
      '/projects',
      '--listen',
      address,
      ...args,
    ];
    const child = spawn(process.execPath, all, { stdio: ['ignore', 'pipe', 'inherit'], env: environment() });
    const [line] = (await once(createInterface(child.stdout), 'line')) as [string];
    assert.match(line, /^ready: MCP at /);
    return child;
  };

  it('serves the official client over standard input, and breaks the leader when asked', async () => {
    const client = new Client({ name: 'test', version: '1' });
    const args = [RINGFS_MAIN, 'mcp', '--data', cluster.data, '--root', '/projects', '--scenarios'];
    await client.connect(
      new StdioClientTransport({
        command: process.execPath,
        args,
        env: environment() as Record<string, string>,
      }) as Transport,
    );
    await ask(client, 'write_file', { path: '/a/note', content: 'from a model' });
    assert.equal(readFileSync(cluster.path('projects', 'a', 'note'), 'utf8'), 'from a model');
    const { id, term } = await ask<{ id: string; term: number }>(client, 'show_leader');
    assert.deepEqual(await ask(client, 'kill_leader'), { killed: id, term });
    // The write waits for the next leader.
    await ask(client, 'write_file', { path: '/a/note', content: 'after the crash' });
    const next = await ask<{ term: number }>(client, 'show_leader');
    assert.ok(next.term > term, `${next.term} > ${term}`);
    await client.close();
  });

  it('serves a client that speaks only the revision 2026-07-28, on both ways', async () => {
    const address = `127.0.0.1:${await freePorts(1)}`;
    const child = await listen(address);
    const args = [RINGFS_MAIN, 'mcp', '--data', cluster.data];
    try {
      for (const transport of [
        new current.StreamableHTTPClientTransport(new URL(`http://${address}/mcp`)),
        new CurrentStdio({ command: process.execPath, args, env: environment() as Record<string, string> }),
      ]) {
        const versionNegotiation = { mode: { pin: '2026-07-28' } };
        const client = new current.Client({ name: 'test', version: '1' }, { versionNegotiation });
        await client.connect(transport);
        const { content } = await client.callTool({ name: 'stat_file', arguments: { path: '/' } });
        await client.close();
        assert.match(JSON.stringify(content), /directory/);
      }
    } finally {
      child.kill('SIGTERM');
      await once(child, 'exit');
    }
  });

  it('survives lines that are no messages', async () => {
    const args = [RINGFS_MAIN, 'mcp', '--data', cluster.data];
    const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'], env: environment() });
    child.stdin.write('{"jsonrpc": \n[]\n\0\n{"jsonrpc":"2.0","id":7,"method":"ping"}\n');
    const [line] = (await once(createInterface(child.stdout), 'line')) as [string];
    assert.deepEqual(JSON.parse(line), { jsonrpc: '2.0', id: 7, result: {} });
    const ended = once(child, 'exit');
    child.stdin.end();
    assert.deepEqual(await ended, [0, null]);
  });

  it('serves the official client over HTTP, with the token only', async () => {
    const file = path.join(cluster.data, 'token');
    writeFileSync(file, `${TOKEN}\n`);
    const address = `127.0.0.1:${await freePorts(1)}`;
    const child = await listen(address, '--token-file', file, '--read-only');
    const url = new URL(`http://${address}/mcp`);
    const connect = async (headers: Record<string, string>): Promise<Client> => {
      const client = new Client({ name: 'test', version: '1' });
      await client.connect(new StreamableHTTPClientTransport(url, { requestInit: { headers } }) as Transport);
      return client;
    };
    const client = await connect({ authorization: `Bearer ${TOKEN}` });
    const { health } = await ask<{ health: string }>(client, 'cluster_status');
    assert.match(health, /^(ok|degraded)$/);
    assert.equal(
      (await client.listTools()).tools.some(({ name }) => name === 'write_file'),
      false,
    );
    await client.close();
    await assert.rejects(connect({ authorization: 'Bearer wrong' }));
    const huge = await fetch(url, {
      method: 'POST',
      headers: {
        authorization: `Bearer ${TOKEN}`,
        'content-type': 'application/json',
        accept: 'application/json, text/event-stream',
      },
      body: 'x'.repeat(5 * 2 ** 20),
    }).then(
      ({ status }) => status,
      () => 413, // the server may close the connection before all is sent
    );
    assert.equal(huge, 413);
    child.kill('SIGTERM');
    await once(child, 'exit');
  });

  it('without a token, serves only programs of this machine', async () => {
    const port = await freePorts(1);
    const child = await listen(`127.0.0.1:${port}`);
    const statusFor = (headers: Record<string, string>): Promise<number | undefined> =>
      new Promise((resolve, reject) => {
        const options = { host: '127.0.0.1', port, path: '/mcp', method: 'POST', headers, agent: false };
        request(options, ({ statusCode }) => resolve(statusCode))
          .once('error', reject)
          .end('{}');
      });
    assert.equal(await statusFor({ host: 'evil.example' }), 403);
    assert.equal(await statusFor({ origin: 'https://evil.example' }), 403);
    assert.notEqual(await statusFor({ origin: `http://localhost:${port}` }), 403);
    child.kill('SIGTERM');
    await once(child, 'exit');
    const open = ringfs('mcp', '--data', cluster.data, '--listen', '0.0.0.0:7499');
    assert.equal(open.status, 2);
    assert.match(open.stderr, /without a token/);
    const wide = ['mcp', '--data', cluster.data, '--listen', '0.0.0.0:7499'];
    assert.match(ringfs(...wide, '--insecure').stderr, /without a token/);
    const tokenFile = `${cluster.data}/wide.token`;
    writeFileSync(tokenFile, 'x'.repeat(32));
    assert.match(ringfs(...wide, '--token-file', tokenFile).stderr, /in the clear\n.*--http-cert/);
  });
});
