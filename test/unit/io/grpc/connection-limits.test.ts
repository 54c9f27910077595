import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import { it } from 'node:test';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { limitConnections } from '../../../../src/io/grpc/connection-limits.ts';
import { http2ServersOf } from '../../../../src/io/unstable/grpc-server.ts';

it('the server closes connections beyond the limit of an address, until an older one ends', async () => {
  const server = new Server();
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  const listeners = http2ServersOf(server);
  assert.equal(listeners.length, 1);
  limitConnections(listeners, { all: 100, perAddress: 1 });
  const connect = (): net.Socket => net.connect(port, '127.0.0.1').resume();
  const first = connect();
  // The server sends its HTTP/2 settings, so it has accepted this connection.
  await once(first, 'data');
  const second = connect();
  await once(second, 'close');
  first.destroy();
  try {
    for (let served = false; !served; ) {
      const next = connect();
      served = await Promise.race([
        once(next, 'data').then(() => true),
        once(next, 'close').then(() => false),
      ]);
      next.destroy();
    }
  } finally {
    server.forceShutdown();
  }
});
