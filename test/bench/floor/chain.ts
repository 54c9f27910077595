/** Processes that hash each message, sync it to a file, and pass it to the next one. */
import { type ChildProcess, fork } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { constants, mkdir, open, writeFile } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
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
import { KIB, MIB } from '../../../src/base/limits.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import { CLIENT_OPTIONS, SERVER_OPTIONS } from '../../../src/io/grpc/channel-options.ts';
import { freeBuffer } from '../../../src/io/os/own-buffer.ts';
import { localSegmentFiles, type SegmentFile } from '../../../src/io/segments/files.ts';
import { ClusterKey, formatClusterKey, SECRET_BYTES } from '../../../src/io/tls/cluster-key.ts';
import { raiseConnectionWindow, raiseStreamWindow } from '../../../src/io/unstable/grpc-server.ts';
import { hashInLanes } from '../../../src/io/unstable/sha256-lanes.ts';

const DAY_MS = 86_400_000;
const LOG_BYTES = 8 * MIB;
const LOGGED_BYTES_MAX = 64 * KIB;

export type Transport = 'tls' | 'grpc';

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
export type Sink = (message: Buffer) => Promise<unknown>;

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

export async function newFile(folder: string): Promise<SegmentFile> {
  await mkdir(folder);
  return await localSegmentFiles(folder).create(1);
}

/** A file that is written in advance, as Raft's log is. A sync then changes no metadata. */
async function newLog(file: string): Promise<Sink> {
  await writeFile(file, Buffer.alloc(LOG_BYTES), { flush: true });
  const log = await open(file, constants.O_WRONLY | constants.O_DSYNC);
  let offset = 0;
  return (message) => {
    if (offset + message.length > LOG_BYTES) offset = 0;
    offset += message.length;
    return log.write(message, 0, message.length, offset - message.length);
  };
}

async function serve({ transport, folder, messageBytes, nextPort }: NodeTask): Promise<void> {
  const key = ClusterKey.parse(formatClusterKey(randomBytes(SECRET_BYTES)));
  const issued = key.issue({ role: 'server', name: 'floor', keyId: '' }, Date.now(), Date.now() + DAY_MS);
  const identity = { key: Buffer.from(issued.privateKey), cert: Buffer.from(issued.certificates) };
  const file = await newFile(folder);
  const forward = nextPort === undefined ? undefined : senderTo(transport, nextPort);
  const log = await newLog(`${folder}.log`);
  let offset = 0;
  const append: Sink = (message) => {
    offset += message.length;
    return file.write([message], offset - message.length).then(() => file.sync());
  };
  const sink: Sink = (message) => {
    hashBlock(message);
    const store = message.length <= LOGGED_BYTES_MAX ? log : append;
    return Promise.all([forward?.(message), store(message)]).then(() => freeBuffer(message));
  };
  process.send?.(
    await (transport === 'tls' ? listenTls(identity, messageBytes, sink) : listenGrpc(identity, sink)),
  );
  process.on('disconnect', () => process.exit());
}

export interface Chain extends Disposable {
  /** Hashes a message. Resolves when as many messages as were sent are durable in all folders. */
  readonly send: Sink;
}

/** Over `tls`, every message must have `messageBytes`. */
export async function startChain(
  transport: Transport,
  folders: readonly string[],
  messageBytes = 0,
): Promise<Chain> {
  let nextPort: number | undefined;
  const nodes: ChildProcess[] = [];
  for (const folder of folders) {
    const task: NodeTask = { transport, folder, messageBytes, nextPort };
    const node = fork(import.meta.filename, [JSON.stringify(task)]);
    nodes.push(node);
    [nextPort] = (await once(node, 'message')) as [number];
  }
  const send = senderTo(transport, nextPort!);
  return {
    send(message) {
      hashBlock(message);
      return send(message);
    },
    [Symbol.dispose]() {
      for (const node of nodes) if (node.connected) node.disconnect();
    },
  };
}

hashInLanes();
if (process.argv[1] === import.meta.filename) await serve(JSON.parse(process.argv[2]!) as NodeTask);
