/**
 * What this machine allows for two durable copies. A client and two nodes in a chain do only the
 * work that RingFS cannot avoid: TLS, the hashes, the writes and their syncs. There is no FUSE, no
 * Raft and no index. The chain runs over plain TLS sockets, and then over bare streams of gRPC.
 *
 *     node FLAGS dist/test/bench/floor.js [folder]
 *
 * FLAGS and the environment are those of the `ringfs` script. Each result has a rate, and the CPU
 * time of the whole machine for one unit. `content-cost.ts` measures the same for a file system.
 */

import { execFileSync, fork } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { constants, mkdir, mkdtemp, open, readdir, rm } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import {
  ChannelCredentials,
  Client,
  type MethodDefinition,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
} from '@grpc/grpc-js';
import { forEachLimited } from '../../src/base/async.ts';
import { BLOCK_LEAF_BYTES } from '../../src/base/limits.ts';
import { hashBlock } from '../../src/content/block-hash.ts';
import { CLIENT_OPTIONS, SERVER_OPTIONS } from '../../src/io/grpc/channel-options.ts';
import { raiseConnectionWindow, raiseStreamWindow } from '../../src/io/grpc/server-window.ts';
import { freeBuffer } from '../../src/io/os/own-buffer.ts';
import { hashInLanes } from '../../src/io/os/sha256-lanes.ts';
import { DirectReads } from '../../src/io/segments/direct-reads.ts';
import { localSegmentFiles, type SegmentFile } from '../../src/io/segments/files.ts';
import { ClusterKey, formatClusterKey, SECRET_BYTES } from '../../src/io/tls/cluster-key.ts';
import { type Cost, costOf } from './machine-cpu.ts';

const MIB = 1024 * 1024;
const DAY_MS = 86_400_000;

interface Load {
  readonly bytes: number;
  readonly count: number;
  readonly inFlight: number;
  /** Units of the result in one message. */
  readonly units: number;
}
const STREAM: Load = { bytes: 4 * MIB, count: 128, inFlight: 6, units: 4 };
const APPENDS: Load = { bytes: 512, count: 2000, inFlight: 1, units: 1 };
const LEAVES: Load = { bytes: BLOCK_LEAF_BYTES, count: 2000, inFlight: 1, units: 1 };

type Transport = 'tls' | 'grpc';

interface NodeTask {
  readonly transport: Transport;
  readonly folder: string;
  readonly messageBytes: number;
  readonly nextPort: number | undefined;
}

interface Identity {
  readonly key: Buffer;
  readonly cert: Buffer;
}

/** Takes a message, and resolves when it may be answered. */
type Sink = (message: Buffer) => Promise<unknown>;

const ANSWER = Buffer.from('.');
const same = (bytes: Buffer): Buffer => bytes;
const METHOD: MethodDefinition<Buffer, Buffer> = {
  path: '/floor/put',
  requestStream: true,
  responseStream: true,
  requestSerialize: same,
  requestDeserialize: same,
  responseSerialize: same,
  responseDeserialize: same,
};

function streamTo(transport: Transport, port: number): Pick<Readable, 'on'> & Pick<Writable, 'write'> {
  if (transport === 'tls') {
    return connect({ host: '127.0.0.1', port, rejectUnauthorized: false }).setNoDelay();
  }
  const credentials = ChannelCredentials.createSsl(null, null, null, { rejectUnauthorized: false });
  const client = new Client(`127.0.0.1:${port}`, credentials, CLIENT_OPTIONS);
  return client.makeBidiStreamRequest(METHOD.path, same, same);
}

/** Sends messages to a node. It answers each with one byte. */
function senderTo(transport: Transport, port: number): Sink {
  const stream = streamTo(transport, port);
  const waiting: (() => void)[] = [];
  stream.on('data', (answers: Buffer) => {
    for (const resolve of waiting.splice(0, answers.length)) resolve();
  });
  stream.on('error', (error) => {
    if (waiting.length > 0) throw error;
  });
  return (message) => {
    stream.write(message);
    return new Promise<void>((resolve) => waiting.push(resolve));
  };
}

function receive(socket: TLSSocket, messageBytes: number, onMessage: (message: Buffer) => void): void {
  let message = Buffer.allocUnsafe(messageBytes);
  let filled = 0;
  socket.on('data', (piece: Buffer) => {
    for (let at = 0; at < piece.length; ) {
      const copied = piece.copy(message, filled, at);
      at += copied;
      filled += copied;
      if (filled < messageBytes) return;
      onMessage(message);
      message = Buffer.allocUnsafe(messageBytes);
      filled = 0;
    }
  });
}

async function listenTls(identity: Identity, messageBytes: number, sink: Sink): Promise<number> {
  const server = createServer(identity, (socket) => {
    receive(socket.setNoDelay(), messageBytes, (message) => {
      void sink(message).then(() => socket.write(ANSWER));
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

async function listenGrpc({ key, cert }: Identity, sink: Sink): Promise<number> {
  const server = new Server(SERVER_OPTIONS);
  raiseStreamWindow(server);
  const put = (call: ServerDuplexStream<Buffer, Buffer>): void => {
    call.on('data', (message: Buffer) => void sink(message).then(() => call.write(ANSWER)));
  };
  server.addService({ put: METHOD }, { put });
  const credentials = ServerCredentials.createSsl(null, [{ private_key: key, cert_chain: cert }]);
  const port = await promisify(server.bindAsync.bind(server))('127.0.0.1:0', credentials);
  raiseConnectionWindow(server);
  return port;
}

async function newFile(folder: string): Promise<SegmentFile> {
  await mkdir(folder);
  return await localSegmentFiles(folder).create(1);
}

async function serve({ transport, folder, messageBytes, nextPort }: NodeTask): Promise<void> {
  const key = ClusterKey.parse(formatClusterKey(randomBytes(SECRET_BYTES)));
  const issued = key.issue({ role: 'server', name: 'floor', keyId: '' }, Date.now(), Date.now() + DAY_MS);
  const identity = { key: Buffer.from(issued.privateKey), cert: Buffer.from(issued.certificates) };
  const file = await newFile(folder);
  const forward = nextPort === undefined ? undefined : senderTo(transport, nextPort);
  let offset = 0;
  const sink: Sink = (message) => {
    hashBlock(message);
    const stored = file.write([message], offset).then(() => file.sync());
    offset += messageBytes;
    return Promise.all([stored, forward?.(message)]).then(() => freeBuffer(message));
  };
  process.send?.(
    await (transport === 'tls' ? listenTls(identity, messageBytes, sink) : listenGrpc(identity, sink)),
  );
  process.on('disconnect', () => process.exit());
}

function run({ count, inFlight, units }: Load, work: (index: number) => Promise<unknown>): Promise<Cost> {
  return costOf(count * units, () =>
    forEachLimited([...new Array(count).keys()], inFlight, async (index) => void (await work(index))),
  );
}

async function throughChain(transport: Transport, folders: readonly string[], load: Load): Promise<Cost> {
  let nextPort: number | undefined;
  const nodes = [];
  for (const folder of folders) {
    const task: NodeTask = { transport, folder, messageBytes: load.bytes, nextPort };
    const node = fork(process.argv[1]!, [JSON.stringify(task)]);
    nodes.push(node);
    [nextPort] = (await once(node, 'message')) as [number];
  }
  const send = senderTo(transport, nextPort!);
  const data = randomBytes(load.bytes);
  const write = (): Promise<Cost> =>
    run(load, () => {
      hashBlock(data);
      return send(data);
    });
  // The first pass pays for the compiler and for new memory.
  await write();
  const cost = await write();
  for (const node of nodes) node.disconnect();
  return cost;
}

/** Only the writes and syncs, in this process. */
async function toDisk(folders: readonly string[], load: Load): Promise<Cost> {
  const files = await Promise.all(folders.map(newFile));
  const data = randomBytes(load.bytes);
  const cost = await run(load, (index) =>
    Promise.all(files.map((file) => file.write([data], index * data.length).then(() => file.sync()))),
  );
  for (const file of files) await file.close();
  return cost;
}

async function coldRead(folder: string, check: (data: Uint8Array) => unknown): Promise<Cost> {
  const file = join(folder, (await readdir(folder))[0]!);
  execFileSync('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none']);
  const handle = await open(file);
  const { bytes } = STREAM;
  const cost = await run(STREAM, async (index) =>
    check((await handle.read(Buffer.allocUnsafe(bytes), 0, bytes, index * bytes)).buffer),
  );
  await handle.close();
  return cost;
}

/** One leaf at a time, at random, past the page cache. */
async function leafReads(folder: string, check: (data: Uint8Array) => unknown): Promise<Cost> {
  const handle = await open(
    join(folder, (await readdir(folder))[0]!),
    constants.O_RDONLY | constants.O_DIRECT,
  );
  const [reads, leaf] = [DirectReads.make()!, Buffer.alloc(LEAVES.bytes)];
  const cost = await run(LEAVES, async () => {
    await reads.read(handle, leaf, randomInt(STREAM.bytes * STREAM.count - leaf.length));
    check(leaf);
  });
  await handle.close();
  return cost;
}

async function measure(parent: string): Promise<void> {
  const directory = await mkdtemp(join(parent, 'bench-floor-'));
  const copies = (name: string) => [join(directory, `${name}1`), join(directory, `${name}2`)] as const;
  try {
    const results = {
      writeMiB: {
        disk: await toDisk(copies('a'), STREAM),
        tls: await throughChain('tls', copies('b'), STREAM),
        grpc: await throughChain('grpc', copies('c'), STREAM),
      },
      readMiB: {
        disk: await coldRead(copies('b')[0], () => {}),
        hashed: await coldRead(copies('b')[1], hashBlock),
      },
      leaves: {
        disk: await leafReads(copies('c')[0], () => {}),
        hashed: await leafReads(copies('c')[1], hashBlock),
      },
      appends: {
        disk: await toDisk(copies('d'), APPENDS),
        tls: await throughChain('tls', copies('e'), APPENDS),
        grpc: await throughChain('grpc', copies('f'), APPENDS),
      },
    };
    process.stdout.write(`${JSON.stringify(results)}\n`);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

hashInLanes();
if (process.send === undefined) await measure(process.argv[2] ?? tmpdir());
else await serve(JSON.parse(process.argv[2]!) as NodeTask);
