import assert from 'node:assert/strict';
import { once } from 'node:events';
import http2 from 'node:http2';
import type { AddressInfo } from 'node:net';
import { describe, it } from 'node:test';
import { deflateSync, gzipSync } from 'node:zlib';
import { BlockReply } from '../../../../src/gen/ringfs/v1/block.ts';
import { blockConnector } from '../../../../src/io/grpc/connectors.ts';
import { GrpcServer } from '../../../../src/io/grpc/server.ts';
import { Events } from '../../../support/clock/events.ts';
import { copiesOf, numberOf, reply, request } from '../../../support/net/block-rpc.ts';
import { PlainBlockClient } from '../../../support/net/plain-grpc.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

describe('a gRPC client that ends its requests before they are answered', () => {
  it('gets their replies, and then the status', async (t) => {
    const started = new Events<() => void>();
    const closed = new Events();
    const server = new GrpcServer({ logger: new RecordingLogger() });
    t.after(() => server.close());
    server.addBlock(() => ({
      onRequest: (body) => new Promise((resolve) => started.add(() => resolve(reply(numberOf(body))))),
      onClose: () => closed.add(),
    }));
    const port = await server.listen('127.0.0.1:0');
    const client = new PlainBlockClient(port);
    t.after(() => client.close());
    const call = client.exchange();
    const replies = new Events<BlockReply>();
    call.on('data', replies.add);
    const ended = Promise.all([once(call, 'status'), once(call, 'end')]);
    for (const id of [1, 2]) call.write({ id, body: request(id) });
    await once(call.end(), 'finish');
    // A later call on the same connection shows that the server has seen the end of the requests.
    await once(client.exchange().end().resume(), 'status');
    for (const [i, answer] of (await started.atLeast(2)).entries()) {
      answer();
      await Promise.race([replies.atLeast(i + 1), ended]);
    }
    const [[{ code }]] = await ended;
    assert.deepEqual(
      replies.seen.map(({ body }) => body && copiesOf(body)),
      [1, 2],
    );
    assert.equal(code, 0);
    assert.equal(closed.seen.length, 2);
  });
});

describe('a gRPC server that compresses its replies', () => {
  for (const [encoding, compress] of Object.entries({ gzip: gzipSync, deflate: deflateSync })) {
    it(`is understood, with ${encoding}`, async (t) => {
      const content = compress(BlockReply.encode({ id: 1, body: reply(7) }).finish());
      const prefix = Buffer.from([1, 0, 0, 0, content.length]);
      let accepted = '';
      const server = http2.createServer().on('stream', (stream, headers) => {
        accepted = String(headers['grpc-accept-encoding']);
        stream.on('error', () => {});
        stream.respond({ ':status': 200, 'content-type': 'application/grpc', 'grpc-encoding': encoding });
        stream.once('data', () => stream.write(Buffer.concat([prefix, content])));
      });
      t.after(() => server.close());
      await once(server.listen(0, '127.0.0.1'), 'listening');
      const connection = await blockConnector().connect(
        `127.0.0.1:${(server.address() as AddressInfo).port}`,
      );
      t.after(() => connection.close());
      assert.equal(accepted, 'identity,deflate,gzip');
      assert.equal(copiesOf(await connection.call(request(1))), 7);
    });
  }
});
