import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect as connectPlain } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, it } from 'node:test';
import { connect } from 'node:tls';
import { deferred } from '../../../../src/base/async.ts';
import { MIB } from '../../../../src/base/limits.ts';
import { TCP_UNREAD_TIMEOUT_MS } from '../../../../src/io/limits.ts';
import { SystemTimers } from '../../../../src/io/os/system-timers.ts';
import { TcpServer } from '../../../../src/io/tcp/tcp-server.ts';
import type { ByteConnection } from '../../../../src/ports/tcp.ts';
import { HandTimers } from '../../../support/mount/vfs-fixture.ts';
import { certificateFor } from '../../../support/net/test-certificate.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

it('a server with TLS takes a new certificate, serves no plain client, and ends unfinished handshakes', async () => {
  const [first, second] = [certificateFor('first'), certificateFor('second')];
  let served = 0;
  const echo = async ({ input, write }: ByteConnection): Promise<void> => {
    served++;
    for await (const data of input) await write([data]);
  };
  const components = { logger: new RecordingLogger(), timers: new SystemTimers() };
  const server = new TcpServer(components, echo, { connectionsMax: 10, certificate: first });
  const port = await server.listen('127.0.0.1:0');
  const ask = (servername: string, ca: string): Promise<string> =>
    text(connect({ host: '127.0.0.1', port, servername, ca }).end('hello'));
  const silent = connectPlain(port, '127.0.0.1').resume();
  assert.equal(await ask('first', first.cert), 'hello');
  server.setCertificate(second);
  assert.equal(await ask('second', second.cert), 'hello');
  await once(connectPlain(port, '127.0.0.1').end('PING\r\n').resume(), 'close');
  assert.equal(served, 2);
  await Promise.all([server.close(), once(silent, 'close')]);
});

it('a client that has gone before the last reply fails nothing but its connection', async () => {
  const ended = deferred<void>();
  const handler = async ({ input, write }: ByteConnection): Promise<void> => {
    for await (const _ of input);
    // The client's system answers the first write with a reset. So the second one fails.
    await write([Buffer.from('first')]);
    await write([Buffer.from('second')]).finally(ended.resolve);
  };
  const components = { logger: new RecordingLogger(), timers: new SystemTimers() };
  const server = new TcpServer(components, handler, { connectionsMax: 10 });
  const client = connectPlain(await server.listen('127.0.0.1:0'), '127.0.0.1');
  client.write('request', () => client.destroy());
  await ended.promise;
  await server.close();
  assert.equal(server.connections, 0);
});

describe('a large reply', () => {
  const REPLY_BYTES = 64 * MIB;
  const STEP_BYTES = REPLY_BYTES / 4;

  /** The bytes that arrive at a client which takes `stepMs` for each quarter of the reply. */
  async function received(stepMs: number): Promise<number> {
    const timers = new HandTimers();
    const handler = ({ write }: ByteConnection): Promise<void> => write([new Uint8Array(REPLY_BYTES)]);
    const server = new TcpServer({ logger: new RecordingLogger(), timers }, handler, { connectionsMax: 1 });
    let bytes = 0;
    for await (const { length } of connectPlain(await server.listen('127.0.0.1:0'), '127.0.0.1')) {
      if ((bytes % STEP_BYTES) + length >= STEP_BYTES) timers.advance(stepMs);
      bytes += length;
    }
    await server.close();
    return bytes;
  }

  it('reaches a slow client', async () => {
    assert.equal(await received(TCP_UNREAD_TIMEOUT_MS / 2), REPLY_BYTES);
  });

  it('ends if the client stops reading', async () => {
    assert.ok((await received(TCP_UNREAD_TIMEOUT_MS)) < REPLY_BYTES);
  });
});
