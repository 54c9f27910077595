import assert from 'node:assert/strict';
import http2 from 'node:http2';
import net from 'node:net';
import { afterEach, describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { Server, ServerCredentials, type ServerDuplexStream } from '@grpc/grpc-js';
import { BlockReply, BlockRequest } from '../../../../src/gen/ringfs/v1/block.ts';
import { BlockService } from '../../../../src/gen/ringfs/v1/service.ts';
import { blockConnector } from '../../../../src/io/grpc/connectors.ts';
import { undecoded } from '../../../../src/io/grpc/open-call.ts';
import { GrpcServer, ListenError } from '../../../../src/io/grpc/server.ts';
import { type StreamLimits, serveStream } from '../../../../src/io/grpc/stream-server.ts';
import { FrameReader } from '../../../../src/io/unstable/frame-reader.ts';
import { isEnabled } from '../../../../src/io/unstable/switches.ts';
import type { RpcError } from '../../../../src/ports/rpc.ts';
import { Events } from '../../../support/clock/events.ts';
import {
  type BlockAcceptor,
  copiesOf,
  echo,
  numberOf,
  type Reply,
  reply,
  request,
  withCode,
} from '../../../support/net/block-rpc.ts';
import { PlainBlockClient } from '../../../support/net/plain-grpc.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const PATH = BlockService.exchange.path;
const closers: (() => void)[] = [];
afterEach(() => {
  for (const close of closers.splice(0)) close();
});

async function listen(acceptor: BlockAcceptor, logger = new RecordingLogger()): Promise<number> {
  const server = new GrpcServer({ logger });
  closers.push(() => server.close());
  server.addBlock(acceptor);
  return server.listen('127.0.0.1:0');
}

/** A server with limits that a test can reach. */
function listenWith(acceptor: BlockAcceptor, limits: StreamLimits, logger: RecordingLogger): Promise<number> {
  const server = new Server();
  closers.push(() => server.forceShutdown());
  const exchange = serveStream(acceptor, { request: BlockRequest, reply: BlockReply }, logger, limits);
  server.addService({ exchange: undecoded(BlockService.exchange) }, { exchange });
  return new Promise((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, port) =>
      error === null ? resolve(port) : reject(error),
    );
  });
}

const connect = (port: number, options?: Parameters<ReturnType<typeof blockConnector>['connect']>[1]) =>
  blockConnector()
    .connect(`127.0.0.1:${port}`, options)
    .then((connection) => {
      closers.push(() => connection.close());
      return connection;
    });

/** A gRPC message: a flag, the length, and the bytes. */
function frame(bytes: Uint8Array, { compressed = false, length = bytes.length } = {}): Buffer {
  const header = Buffer.alloc(5);
  header.writeUInt8(compressed ? 1 : 0, 0);
  header.writeUInt32BE(length, 1);
  return Buffer.concat([header, bytes]);
}

const message = (id: number, n: number): Buffer =>
  frame(BlockRequest.encode({ id, body: request(n) }).finish());

interface RawCall {
  readonly session: http2.ClientHttp2Session;
  readonly stream: http2.ClientHttp2Stream;
  /** The gRPC status. Undefined if the stream ended without one. */
  readonly ended: Promise<string | undefined>;
}

/** A call without the gRPC library, so that it can break the rules. */
function rawCall(port: number, headers: http2.OutgoingHttpHeaders = {}, read = true): RawCall {
  const session = http2.connect(`http://127.0.0.1:${port}`);
  closers.push(() => session.destroy());
  session.on('error', () => {});
  const stream = session.request(
    {
      ':method': 'POST',
      ':path': PATH,
      'content-type': 'application/grpc+proto',
      te: 'trailers',
      ...headers,
    },
    { endStream: false },
  );
  stream.on('error', () => {});
  stream.on('end', () => stream.end());
  if (read) stream.resume();
  const ended = new Promise<string | undefined>((resolve) => {
    let status: string | undefined;
    const note = (received: http2.IncomingHttpHeaders): void => {
      const value = received['grpc-status'];
      if (typeof value === 'string') status = value;
    };
    stream.on('response', note);
    stream.on('trailers', note);
    stream.on('close', () => resolve(status));
  });
  return { session, stream, ended };
}

describe('a gRPC stream', () => {
  it('delivers all messages from before the server closed it', async () => {
    const pushes = new Events<Reply>();
    const reasons = new Events<RpcError>();
    const port = await listen((peer) => ({
      onRequest: () => {
        for (let n = 0; n < 100; n++) peer.push(reply(n));
        peer.close();
        return Promise.resolve(reply(0));
      },
      onClose: () => {},
    }));
    const connection = await connect(port, { onPush: pushes.add, onClose: reasons.add });
    await assert.rejects(connection.call(request(1)), withCode('unavailable'));
    assert.deepEqual(
      pushes.seen.map(copiesOf),
      Array.from({ length: 100 }, (_, n) => n),
    );
    assert.equal(reasons.seen.length, 1);
  });

  it('ends when a handler throws before it returns a promise', async () => {
    const logger = new RecordingLogger();
    const port = await listen(
      () => ({
        onRequest: () => {
          throw new Error('bug');
        },
        onClose: () => {},
      }),
      logger,
    );
    const connection = await connect(port);
    await assert.rejects(connection.call(request(1)), withCode('unavailable'));
    assert.deepEqual(
      logger.lines.map(({ level, fields }) => [level, (fields as { err: Error }).err.message]),
      [['error', 'bug']],
    );
  });

  it('fails if the acceptor throws, and the server goes on', async () => {
    let refuse = true;
    const port = await listen((peer) => {
      if (refuse) throw new Error('bug');
      return echo(peer);
    });
    const refused = await connect(port).catch((error: unknown) => error);
    if (withCode('unavailable')(refused) === false) {
      await assert.rejects((refused as Awaited<ReturnType<typeof connect>>).call(request(1)));
    }
    refuse = false;
    assert.equal(copiesOf(await (await connect(port)).call(request(3))), 3);
  });

  it('ends when a reply is too large', async () => {
    const logger = new RecordingLogger();
    const port = await listen(
      (peer) => ({
        onRequest: (body) =>
          numberOf(body) === 1
            ? Promise.resolve({ $case: 'get', value: { data: new Uint8Array(9 << 20) } })
            : echo(peer).onRequest(body),
        onClose: () => {},
      }),
      logger,
    );
    const connection = await connect(port);
    await assert.rejects(connection.call(request(1)), withCode('unavailable'));
    const [line] = logger.lines;
    assert.match((line?.fields as { err: Error } | undefined)?.err.message ?? '', /too large/);
    assert.equal(copiesOf(await (await connect(port)).call(request(2))), 2);
  });

  it('ends when a request is too large', async () => {
    const port = await listen(echo);
    const other = await connect(port);
    const connection = await connect(port);
    const value = { blockId: new Uint8Array(32), data: new Uint8Array(9 << 20), replicate: false };
    await assert.rejects(connection.call({ $case: 'put', value }), withCode('unavailable'));
    assert.equal(copiesOf(await other.call(request(1))), 1);
  });

  it('refuses an unknown request at once', async () => {
    const port = await listen(echo);
    const connection = await connect(port);
    const unknown = { $case: 'fromTheFuture', value: {} } as never;
    await assert.rejects(connection.call(unknown), withCode('protocol'));
    assert.equal(copiesOf(await connection.call(request(1))), 1);
  });

  it('refuses calls beyond the limit in flight, with `overloaded`', async () => {
    const port = await listen(() => ({ onRequest: () => new Promise(() => {}), onClose: () => {} }));
    const connection = await connect(port);
    const calls = Array.from({ length: 4096 }, (_, n) => connection.call(request(n)));
    await assert.rejects(connection.call(request(1)), withCode('overloaded'));
    connection.close();
    for (const outcome of await Promise.allSettled(calls)) assert.equal(outcome.status, 'rejected');
  });
});

describe('a peer that uses the call layer of grpc-js', () => {
  const large = new Uint8Array(3 << 20).map((_, i) => i % 251);
  const put = (data: Uint8Array) =>
    ({ $case: 'put', value: { blockId: new Uint8Array(32), data, replicate: false } }) as const;
  const mirror = (body: BlockRequest['body']): Reply => ({
    $case: 'get',
    value: { data: body?.$case === 'put' ? body.value.data : new Uint8Array() },
  });
  const dataOf = (body: BlockReply['body']): Buffer =>
    Buffer.from(body?.$case === 'get' ? body.value.data : 'no content');
  const contents = [large.subarray(0, 3), large, large.subarray(0, 0), large.subarray(5, 70_000)];

  for (const [name, compression] of Object.entries({ identity: 0, deflate: 1, gzip: 2 })) {
    it(`is served, with the compression ${name}`, async () => {
      const port = await listen(() => ({ onRequest: async (body) => mirror(body), onClose: () => {} }));
      const client = new PlainBlockClient(port, {
        'grpc.default_compression_algorithm': compression,
      });
      closers.push(() => client.close());
      const call = client.exchange();
      const replies = new Events<BlockReply>();
      call.on('data', replies.add);
      for (const [i, data] of contents.entries()) call.write({ id: i + 1, body: put(data) });
      for (const { id, body } of await replies.atLeast(contents.length)) {
        assert.ok(dataOf(body).equals(contents[id - 1]!));
      }
      call.end();
      assert.equal(await new Promise((resolve) => call.on('status', ({ code }) => resolve(code))), 0);
    });
  }

  it('serves a client', async () => {
    const server = new Server();
    closers.push(() => server.forceShutdown());
    server.addService(BlockService, {
      exchange: (call: ServerDuplexStream<BlockRequest, BlockReply>) => {
        call.write({ id: 0, body: reply(7) });
        call.on('data', ({ id, body }: BlockRequest) => call.write({ id, body: mirror(body) }));
      },
    });
    const port = await new Promise<number>((resolve) => {
      server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, bound) => resolve(bound));
    });
    const pushes = new Events<Reply>();
    const connection = await connect(port, { onPush: pushes.add });
    const replies = await Promise.all(contents.map((data) => connection.call(put(data))));
    assert.ok(replies.every((body, i) => dataOf(body).equals(contents[i]!)));
    assert.deepEqual(pushes.seen.map(copiesOf), [7]);
  });
});

describe('flow control of a gRPC stream', () => {
  const limits = { requestsInFlight: 8, unsentBytesPause: 1 << 20, unsentBytesMax: 4 << 20 };

  it('starts at most as many requests as the limit, and more when they are answered', async () => {
    const started = new Events<(body: Reply) => void>();
    const port = await listenWith(
      () => ({
        onRequest: () => new Promise((resolve) => started.add(resolve)),
        onClose: () => {},
      }),
      limits,
      new RecordingLogger(),
    );
    const connection = await connect(port);
    const calls = Array.from({ length: 100 }, (_, n) => connection.call(request(n)));
    await started.atLeast(8);
    await roundTrip(port);
    assert.equal(started.seen.length, 8);
    for (let n = 0; n < 100; n++) {
      const answers = await started.atLeast(n + 1);
      assert.ok(answers.length <= n + 8);
      answers[n]?.(reply(n));
    }
    assert.deepEqual(
      (await Promise.all(calls)).map(copiesOf),
      calls.map((_, n) => n),
    );
  });

  it('holds back a sender of large messages at the limit, and reads them all afterwards', async (t) => {
    const borrowed = t.mock.method(FrameReader.prototype, 'addCopy');
    const started = new Events<() => void>();
    const contents = Array.from({ length: 40 }, (_, n) =>
      Buffer.alloc(n % 4 === 3 ? n : 300_000 + n, `${n}.`),
    );
    const received: Uint8Array[] = [];
    const port = await listenWith(
      () => ({
        onRequest: (body) => {
          if (body.$case === 'put') received.push(body.value.data);
          return new Promise((resolve) => started.add(() => resolve(reply(0))));
        },
        onClose: () => {},
      }),
      limits,
      new RecordingLogger(),
    );
    const { stream, ended } = rawCall(port);
    for (const [n, data] of contents.entries()) {
      const value = { blockId: new Uint8Array(32), data, replicate: false };
      stream.write(frame(BlockRequest.encode({ id: n + 1, body: { $case: 'put', value } }).finish()));
    }
    await started.atLeast(8);
    for (let i = 0; i < 10; i++) await roundTrip(port);
    const copied = borrowed.mock.calls.reduce((sum, call) => sum + call.arguments[1], 0);
    const isExpected = isEnabled('http2-buffer') ? copied > 1_000_000 && copied < 2_400_000 : copied === 0;
    assert.ok(isExpected, `${copied} bytes were read without a buffer`);
    for (let n = 0; n < contents.length; n++) (await started.atLeast(n + 1))[n]?.();
    stream.end();
    assert.equal(await ended, '0');
    assert.ok(contents.every((content, n) => content.equals(received[n]!)));
  });

  const bigReply = { $case: 'get', value: { data: new Uint8Array(64 << 10) } } as const;
  const bigReplies =
    (started: Events): BlockAcceptor =>
    () => ({
      onRequest: () => {
        started.add();
        return Promise.resolve(bigReply);
      },
      onClose: () => {},
    });

  it('reads no more requests while the client reads no replies', async () => {
    const started = new Events();
    const port = await listenWith(bigReplies(started), limits, new RecordingLogger());
    const { stream, ended } = rawCall(port, {}, false);
    for (let id = 1; id <= 200; id++) stream.write(message(id, id));
    await started.atLeast(16);
    await roundTrip(port);
    await roundTrip(port);
    assert.ok(started.seen.length < 50, `${started.seen.length} requests were served`);
    stream.resume();
    await started.atLeast(200);
    stream.end();
    assert.equal(await ended, '0');
  });

  it('ends the stream of a client that reads no pushes', async () => {
    const logger = new RecordingLogger();
    const closed = new Events();
    const port = await listenWith(
      (peer) => ({
        onRequest: () => {
          for (let n = 0; n < 100; n++) peer.push(bigReply);
          return Promise.resolve(undefined);
        },
        onClose: () => closed.add(),
      }),
      limits,
      logger,
    );
    const { stream, ended } = rawCall(port, {}, false);
    stream.write(message(1, 1));
    await closed.atLeast(1);
    assert.deepEqual(
      logger.lines.map(({ level }) => level),
      ['warn'],
    );
    let received = 0;
    stream.on('data', (bytes: Buffer) => {
      received += bytes.length;
    });
    assert.equal(await ended, '0');
    assert.ok(received < 1 << 20, `${received} bytes were kept for it`);
  });

  /** After a round trip on another stream, the server has done all that it does by itself. */
  async function roundTrip(port: number): Promise<void> {
    const other = rawCall(port);
    other.stream.end();
    await other.ended;
    await setImmediate();
  }
});

describe('hostile bytes', () => {
  /** Runs `act`, then checks that the server still serves others. */
  async function afterwards(port: number, act: () => Promise<unknown>): Promise<void> {
    await act();
    assert.equal(copiesOf(await (await connect(port)).call(request(11))), 11);
  }

  async function statusOf(port: number, bytes: Uint8Array, headers = {}): Promise<string | undefined> {
    const call = rawCall(port, headers);
    call.stream.write(bytes);
    return await call.ended;
  }

  it('without a valid message end only their own stream', async () => {
    const port = await listen(echo);
    const garbage = Buffer.from('ffffffffffffffffffffffffffffffffff', 'hex');
    await afterwards(port, async () => assert.equal(await statusOf(port, frame(garbage)), '13'));
  });

  it('that announce a huge message are refused before the server reads it', async () => {
    const port = await listen(echo);
    const lie = frame(Buffer.alloc(8), { length: 0xffff_ffff });
    await afterwards(port, async () => assert.equal(await statusOf(port, lie), '8'));
  });

  it('that are compressed have a limit for their content', async () => {
    const port = await listen(echo);
    const bomb = frame(gzipSync(Buffer.alloc(32 << 20)), { compressed: true });
    await afterwards(port, async () =>
      assert.equal(await statusOf(port, bomb, { 'grpc-encoding': 'gzip' }), '8'),
    );
    const noise = frame(Buffer.from('no gzip at all'), { compressed: true });
    await afterwards(port, async () =>
      assert.equal(await statusOf(port, noise, { 'grpc-encoding': 'gzip' }), '13'),
    );
    await afterwards(port, async () =>
      assert.equal(await statusOf(port, noise, { 'grpc-encoding': 'none' }), '12'),
    );
  });

  it('that are no HTTP/2 end only their connection', async () => {
    const port = await listen(echo);
    await afterwards(port, async () => {
      const socket = net.connect(port, '127.0.0.1');
      socket.on('error', () => {});
      socket.write('GET / HTTP/1.1\r\nHost: ringfs\r\n\r\n');
      socket.resume();
      await new Promise<void>((resolve) => socket.on('close', () => resolve()));
    });
  });

  it('for an unknown service, or of another content type, are refused', async () => {
    const port = await listen(echo);
    const headers = { ':path': '/ringfs.v1.Nothing/atAll' };
    await afterwards(port, async () => assert.equal(await statusOf(port, message(1, 1), headers), '12'));
    await afterwards(port, () => statusOf(port, message(1, 1), { 'content-type': 'text/html' }));
  });

  it('that break off in the middle close the stream, with each error code of HTTP/2', async () => {
    const closed = new Events();
    const port = await listen((peer) => ({ ...echo(peer), onClose: () => closed.add() }));
    await afterwards(port, async () => {
      for (let code = 0; code <= 13; code++) {
        const { stream } = rawCall(port);
        await new Promise<void>((resolve) => stream.on('response', () => resolve()));
        stream.write(message(1, 1).subarray(0, 6));
        stream.close(code);
        await closed.atLeast(code + 1);
      }
    });
    assert.equal(closed.seen.length, 14);
  });

  it('that are followed by the end of the connection close the stream', async () => {
    const closed = new Events();
    const port = await listen((peer) => ({ ...echo(peer), onClose: () => closed.add() }));
    await afterwards(port, async () => {
      const { session, stream } = rawCall(port);
      await new Promise<void>((resolve) => stream.on('response', () => resolve()));
      for (let id = 1; id <= 100; id++) stream.write(message(id, id));
      session.destroy();
      await closed.atLeast(1);
    });
  });
});

describe('connecting with gRPC', () => {
  /**
   * A server that accepts connections and stays silent. `gone` resolves when the client closes one.
   */
  async function silentServer(): Promise<{ port: number; gone: Promise<void> }> {
    const closed = new Events();
    const server = net.createServer((socket) => {
      socket.on('error', () => {});
      socket.on('close', () => closed.add());
      socket.resume();
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    closers.push(() => server.close());
    return {
      port: (server.address() as net.AddressInfo).port,
      gone: closed.atLeast(1).then(() => {}),
    };
  }

  it('fails after the connect timeout, and leaves no socket open', async () => {
    const { port, gone } = await silentServer();
    await assert.rejects(connect(port, { connectTimeoutMs: 50 }), withCode('unavailable'));
    await gone;
  });

  it('fails if the server does not have the service', async () => {
    const server = new GrpcServer({ logger: new RecordingLogger() });
    closers.push(() => server.close());
    const port = await server.listen('127.0.0.1:0');
    await assert.rejects(connect(port, { connectTimeoutMs: 60_000 }), withCode('unavailable'));
  });

  it('opens a connection for each stream, and closes it with the stream', async () => {
    const server = net.createServer();
    const sockets = new Events<net.Socket>();
    const closed = new Events();
    const upstream = await listen(echo);
    server.on('connection', (socket) => {
      sockets.add(socket);
      const forward = net.connect(upstream, '127.0.0.1');
      socket.pipe(forward).pipe(socket);
      for (const end of [socket, forward]) end.on('error', () => {});
      socket.on('close', () => closed.add());
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    closers.push(() => server.close());
    const { port } = server.address() as net.AddressInfo;
    const [one, two] = [await connect(port), await connect(port)];
    assert.equal(sockets.seen.length, 2);
    one.close();
    two.close();
    await closed.atLeast(2);
  });
});

describe('the gRPC server', () => {
  it('listens only on the given address', async () => {
    const port = await listen(echo);
    await connect(port);
    for (const host of ['127.0.0.2', '[::1]']) {
      await assert.rejects(blockConnector().connect(`${host}:${port}`), withCode('unavailable'), host);
    }
  });

  it('names the address on which it cannot listen', async () => {
    const port = await listen(echo);
    const second = new GrpcServer({ logger: new RecordingLogger() });
    closers.push(() => second.close());
    await assert.rejects(
      second.listen(`127.0.0.1:${port}`),
      (error) => error instanceof ListenError && error.message.includes(`127.0.0.1:${port}`),
    );
  });
});
