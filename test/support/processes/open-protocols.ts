import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
import type { Transport } from '@modelcontextprotocol/sdk/shared/transport.js';
import { createClient, RESP_TYPES } from '@redis/client';
import { connect } from '../../../src/library/index.ts';
import { READ_BYTES_MAX } from '../../../src/protocols/mcp/limits.ts';
import { freePorts } from './free-ports.ts';
import { environment, RINGFS_MAIN, type TestCluster } from './test-cluster.ts';

/** One way to reach the files of a cluster. A write is durable when it has returned. */
export interface Protocol {
  write(name: string, bytes: Buffer): Promise<unknown>;
  read(name: string): Promise<Uint8Array>;
  /** Undefined if the protocol shows no versions. */
  version?(name: string): Promise<string | null>;
}

/** The protocols of a cluster, by name. They all lead to one directory. */
export interface OpenProtocols {
  readonly protocols: Readonly<Record<string, Protocol>>;
  close(): Promise<void>;
}

/** The bytes of an HTTP answer. Fails for an error. */
async function fetched(url: string, body?: Buffer): Promise<Response> {
  const response = await fetch(url, body === undefined ? {} : { method: 'PUT', body: new Uint8Array(body) });
  if (!response.ok) throw new Error(`${url}: ${response.status}`);
  return response;
}

const overHttp = (base: string, versionHeader: string): Protocol => ({
  write: async (name, bytes) => await (await fetched(`${base}/${name}`, bytes)).arrayBuffer(),
  read: async (name) => new Uint8Array(await (await fetched(`${base}/${name}`)).arrayBuffer()),
  version: async (name) => {
    const response = await fetched(`${base}/${name}`);
    await response.arrayBuffer();
    return response.headers.get(versionHeader)?.replaceAll('"', '') ?? null;
  },
});

/** Starts a gateway for the cluster, and a client of each kind. */
export async function openProtocols(cluster: TestCluster): Promise<OpenProtocols> {
  const closing: (() => unknown)[] = [];
  const close = async (): Promise<void> => {
    for (const end of closing.splice(0).reverse()) await end();
  };
  try {
    return { protocols: await open(cluster, (end) => closing.push(end)), close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** `onClose` gets what ends each part. */
async function open(
  cluster: TestCluster,
  onClose: (end: () => unknown) => void,
): Promise<OpenProtocols['protocols']> {
  const port = await freePorts(3);
  const [http, s3, redis] = [0, 1, 2].map((i) => `127.0.0.1:${port + i}`);
  // The keys of Redis are files of /.redis/0. Here that is also the bucket `0`.
  const roles = ['--id=g1', '--roles=gateway', `--servers=${cluster.addresses.join(',')}`];
  const listen = [
    `--http-listen=${http}`,
    `--s3-listen=${s3}`,
    '--s3-root=/.redis',
    `--redis-listen=${redis}`,
  ];
  const gateway = spawn(process.execPath, [RINGFS_MAIN, 'server', ...roles, ...listen], {
    stdio: ['ignore', 'pipe', 'ignore'],
    env: environment(),
  });
  onClose(() => gateway.kill('SIGKILL'));
  await once(gateway.stdout, 'data');

  const keys = await createClient({ url: `redis://${redis}` }).connect();
  onClose(() => keys.destroy());
  await keys.set('first', 'makes the directory');
  const binary = keys.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer });
  const library = await connect({ servers: cluster.addresses });
  onClose(() => library.close());
  const model = new Client({ name: 'test', version: '1' });
  const args = [RINGFS_MAIN, 'mcp', '--data', cluster.data, '--root', '/.redis/0'];
  const env = environment() as Record<string, string>;
  await model.connect(new StdioClientTransport({ command: process.execPath, args, env }) as Transport);
  onClose(() => model.close());
  const tool = async (name: string, input: object): Promise<{ content: string; version: string }> => {
    const { content, isError } = await model.callTool({ name, arguments: { ...input } });
    const text = (content as { text: string }[])[0]?.text ?? '';
    if (isError === true) throw new Error(text);
    return JSON.parse(text) as { content: string; version: string };
  };

  return {
    mount: {
      write: async (name, bytes) => writeFileSync(cluster.path('.redis', '0', name), bytes, { flush: true }),
      read: async (name) => readFileSync(cluster.path('.redis', '0', name)),
    },
    library: {
      write: (name, bytes) => library.write(`/.redis/0/${name}`, bytes),
      read: (name) => library.readFile(`/.redis/0/${name}`),
      version: async (name) => (await library.stat(`/.redis/0/${name}`)).version,
    },
    http: overHttp(`http://${http}/v1/files/.redis/0`, 'etag'),
    s3: overHttp(`http://${s3}/0`, 'x-ringfs-version'),
    redis: {
      write: (name, bytes) => keys.set(name, bytes),
      read: async (name) => (await binary.get(name)) ?? Buffer.alloc(0),
    },
    mcp: {
      write: (name, bytes) =>
        tool('write_file', { path: `/${name}`, content: bytes.toString('base64'), encoding: 'base64' }),
      read: async (name) => {
        const { content } = await tool('read_file', {
          path: `/${name}`,
          length: READ_BYTES_MAX,
          encoding: 'base64',
        });
        return Buffer.from(content, 'base64');
      },
      version: async (name) => (await tool('stat_file', { path: `/${name}` })).version,
    },
  };
}
