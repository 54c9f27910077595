import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import type { BlockReply, BlockRequest } from '../../../../src/gen/ringfs/v1/block.ts';
import { blockConnector } from '../../../../src/io/grpc/connectors.ts';
import { ReceiveWindow } from '../../../../src/io/grpc/receive-window.ts';
import { GrpcServer } from '../../../../src/io/grpc/server.ts';
import type { RpcConnection } from '../../../../src/ports/rpc.ts';
import {
  type BlockAcceptor,
  copiesOf,
  type Reply,
  type Request,
  withCode,
} from '../../../support/net/block-rpc.ts';
import { type SlowLink, slowLink } from '../../../support/net/slow-link.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const BLOCK = new Uint8Array(4 << 20);
/** A block takes two seconds, more than twice the silence after which a call fails. */
const BYTES_PER_SECOND = 2 << 20;
const SILENCE_MS = 800;

const closers: (() => void)[] = [];
afterEach(() => {
  for (const close of closers.splice(0).reverse()) close();
});

const put: Request = { $case: 'put', value: { blockId: new Uint8Array(32), data: BLOCK, replicate: false } };
const get: Request = { $case: 'get', value: { blockId: new Uint8Array(32) } };

const store: BlockAcceptor = () => ({
  onRequest: (body) =>
    Promise.resolve<Reply>(
      body.$case === 'get'
        ? { $case: 'get', value: { data: BLOCK } }
        : { $case: 'put', value: { durableCopies: 1, existed: false } },
    ),
  onClose: () => {},
});

async function connectSlowly(): Promise<{
  connection: RpcConnection<BlockRequest, BlockReply>;
  link: SlowLink;
}> {
  const server = new GrpcServer({ logger: new RecordingLogger() });
  closers.push(() => server.close());
  server.addBlock(store);
  const link = await slowLink(await server.listen('127.0.0.1:0'), BYTES_PER_SECOND);
  closers.push(() => link.close());
  const connection = await blockConnector().connect(link.address, { connectTimeoutMs: 60_000 });
  closers.push(() => connection.close());
  return { connection, link };
}

describe('a slow link', () => {
  it('carries blocks that take several times the silence limit', async (t) => {
    // A late ping on a busy machine looks like a long link, whose window outlasts SILENCE_MS.
    t.mock.method(ReceiveWindow.prototype, 'received', () => undefined);
    const { connection } = await connectSlowly();
    const onReport = t.mock.fn();
    const options = { silenceMs: SILENCE_MS, onReport };
    const [first, second] = await Promise.all([connection.call(put, options), connection.call(put, options)]);
    assert.deepEqual([copiesOf(first), copiesOf(second)], [1, 1]);
    assert.equal(onReport.mock.callCount(), 0, 'a node would take a report for the check of its block');
    const reply = await connection.call(get, options);
    assert.ok(reply.$case === 'get' && reply.value.data.length === BLOCK.length);
  });

  it('fails a call when it carries nothing more', async () => {
    const { connection, link } = await connectSlowly();
    const call = connection.call(put, { silenceMs: SILENCE_MS, onProgress: () => link.cut() });
    await assert.rejects(call, withCode('deadline'));
  });
});
