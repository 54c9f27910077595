/** The program of a block thread. It runs the tasks of `BlockThread`, and decides nothing. */

import { parentPort, workerData } from 'node:worker_threads';
import { assert, defined } from '../../base/assert.ts';
import { equalBytes } from '../../base/bytes.ts';
import { MIB } from '../../base/limits.ts';
import { finish } from '../../base/steps.ts';
import { VERSION } from '../../base/version.ts';
import { decoding, encoding } from '../../content/block-coding.ts';
import { ContentCipher } from '../../content/content-cipher.ts';
import type { BlockReply, BlockRequest } from '../../gen/ringfs/v1/block.ts';
import { type RpcConnection, RpcError } from '../../ports/rpc.ts';
import { BLOCK_BUFFERS, viewAt } from '../os/block-buffers.ts';
import {
  type Cargo,
  type FromThread,
  movable,
  type Parcel,
  post,
  type Task,
  type Tasks,
  type ToThread,
  unpack,
} from './messages.ts';

/** Buffers only pass through a thread. It keeps some for the next transfers. */
const IDLE_BYTES_MAX = 24 * MIB;

const port = defined(parentPort ?? undefined, 'the port to the event loop');
const connections = new Map<number, RpcConnection<BlockRequest, BlockReply>>();
const calls = new Map<number, AbortController>();
let lastCipher: ContentCipher | undefined;

const tell = (message: FromThread, cargo?: Cargo): void => post(port, message, cargo);

/** The output of a task, and the buffers that move to the event loop. */
type Result<Kind extends keyof Tasks> = readonly [Tasks[Kind]['output'], Cargo?];

function cipherOf(secret: Uint8Array | undefined): ContentCipher | undefined {
  if (secret === undefined) return undefined;
  if (lastCipher === undefined || !equalBytes(lastCipher.secret, secret)) {
    lastCipher = new ContentCipher(secret);
  }
  return lastCipher;
}

function encode({ content, secret }: Tasks['encode']['input']): Result<'encode'> {
  const data = 'address' in content ? viewAt(content.address, content.length) : content;
  const block = finish(encoding(data, cipherOf(secret), BLOCK_BUFFERS));
  if (block.ownsBytes) BLOCK_BUFFERS.release(data);
  // A connection may send bytes long after their put was given up, so it never gets lent ones.
  const bytes = movable(block.bytes);
  return [{ ...block, bytes, ownsBytes: true }, { moved: [bytes] }];
}

function decode({ leaves, secret }: Tasks['decode']['input']): Result<'decode'> {
  const decoded = finish(decoding(leaves, cipherOf(secret), BLOCK_BUFFERS));
  return [decoded, { moved: [decoded?.data, decoded?.content, decoded?.compressed] }];
}

async function connect(input: Tasks['connect']['input']): Promise<Result<'connect'>> {
  const { connection, address, endpoints, identity, connectTimeoutMs } = input;
  // Loading grpc-js is most of the start of a thread, which can encode blocks without it.
  const { blockConnector } = await import('../grpc/connectors.ts');
  const keys = identity && { identity: () => identity, onChange: () => () => undefined };
  const onClose = ({ code, message }: RpcError): void => {
    connections.delete(connection);
    tell({ type: 'closed', connection, failure: { code, message } });
  };
  const options = { onClose, ...(connectTimeoutMs !== undefined && { connectTimeoutMs }) };
  connections.set(connection, await blockConnector(keys).connectTo(address, endpoints, options));
  return [undefined];
}

async function call(task: number, input: Tasks['call']['input']): Promise<Result<'call'>> {
  const { body, silenceMs } = input;
  const connection = connections.get(input.connection);
  if (connection === undefined) throw new RpcError('unavailable', 'the connection is closed');
  const abort = new AbortController();
  calls.set(task, abort);
  const onProgress = (): void => tell({ type: 'progress', task });
  const onReport = (): void => tell({ type: 'report', task });
  const options = {
    signal: abort.signal,
    onProgress,
    onReport,
    ...(silenceMs !== undefined && { silenceMs }),
  };
  const reply = await connection.call(body, options).finally(() => calls.delete(task));
  // A node answers only after it has received the whole request.
  if (body.$case === 'put') BLOCK_BUFFERS.release(body.value.data);
  if (reply.$case !== 'get') return [reply];
  const data = movable(reply.value.data);
  return [{ $case: 'get', value: { ...reply.value, data } }, { moved: [data] }];
}

async function resultOf(task: Task): Promise<Result<keyof Tasks>> {
  switch (task.type) {
    case 'encode':
      return encode(task);
    case 'decode':
      return decode(task);
    case 'connect':
      return await connect(task);
    case 'call':
      return await call(task.task, task);
  }
}

/** An unexpected error ends the thread. */
async function run(task: Task): Promise<void> {
  try {
    const [output, cargo] = await resultOf(task);
    tell({ type: 'done', task: task.task, output }, cargo);
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    tell({ type: 'failed', task: task.task, failure: { code: error.code, message: error.message } });
  }
}

assert(workerData === VERSION, 'the installed program is the one that this process has started with');
BLOCK_BUFFERS.idleBytesMax = IDLE_BYTES_MAX;
port.on('message', (parcel: Parcel<ToThread>) => {
  const message = unpack(parcel);
  // In a thread, this ends only the thread.
  if (message.type === 'stop') process.exit();
  else if (message.type === 'cancel') calls.get(message.task)?.abort();
  else if (message.type === 'send') connections.get(message.connection)?.send(message.body);
  else if (message.type === 'close') connections.get(message.connection)?.close();
  else void run(message);
});
tell({ type: 'ready' });
