import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { describe, it } from 'node:test';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { FLOW_CONTROL_WINDOW_BYTES } from '../../../../src/io/limits.ts';
import { raiseConnectionWindow, raiseStreamWindow } from '../../../../src/io/unstable/grpc-server.ts';

describe('the receive windows of a gRPC server', () => {
  it('are raised through private members of grpc-js', async () => {
    const server = new Server();
    raiseStreamWindow(server);
    const port = await new Promise<number>((resolve, reject) => {
      server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
        error === null ? resolve(bound) : reject(error),
      );
    });
    raiseConnectionWindow(server);
    const client = connect(`http://127.0.0.1:${port}`);
    try {
      const [settings] = await once(client, 'remoteSettings');
      assert.equal(settings.initialWindowSize, FLOW_CONTROL_WINDOW_BYTES);
      assert.equal(settings.maxFrameSize, FLOW_CONTROL_WINDOW_BYTES);
      // The window of the connection has its own frame. The server sends it before it answers a
      // ping.
      await new Promise((resolve) => client.ping(resolve));
      assert.equal(client.state.remoteWindowSize, FLOW_CONTROL_WINDOW_BYTES);
    } finally {
      client.destroy();
      server.forceShutdown();
    }
  });
});
