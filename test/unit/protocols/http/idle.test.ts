import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { after, before, describe, it } from 'node:test';
import { answerOf, GatewayFixture } from '../../../support/mount/gateway-fixture.ts';
import { settle } from '../../../support/mount/vfs-fixture.ts';

describe('the idle limit of a connection', () => {
  let fixture: GatewayFixture;
  /** The gateway's end of the last request. */
  let socket: Socket;
  const started = (message: unknown): void => {
    ({ socket } = message as { socket: Socket });
  };
  before(async () => {
    fixture = await GatewayFixture.start();
    subscribe('http.server.request.start', started);
  });
  after(async () => {
    unsubscribe('http.server.request.start', started);
    await fixture.close();
  });

  const limitPasses = (): Promise<unknown> => once(socket.setTimeout(20), 'timeout');

  it('does not end a request that the gateway works on', async (t) => {
    const { vfs } = fixture.own;
    const fsync = vfs.fsync.bind(vfs);
    t.mock.method(vfs, 'fsync').mock.mockImplementationOnce(async (...args) => {
      await limitPasses();
      socket.setTimeout(60_000);
      await fsync(...args);
    });
    assert.equal((await fixture.put('slow', 'content')).status, 201);
  });

  it('does not end an upload that waits for a place, unless its client is gone', async () => {
    const { context } = fixture.gateway;
    using _a = await context.places.take('uploads', { party: 'a' }, undefined);
    using _b = await context.places.take('uploads', { party: 'b' }, undefined);
    using _c = await context.places.take('uploads', { party: 'c' }, undefined);
    using _d = await context.places.take('uploads', { party: 'd' }, undefined);
    const request = fixture.open('/v1/files/waiting', { method: 'PUT' });
    request.on('error', () => undefined).write(Buffer.alloc(8 << 20));
    while (context.places.waiting === 0 || !socket.isPaused()) await settle();
    await limitPasses();
    assert.equal(socket.destroyed, false);
    request.socket?.resetAndDestroy();
    while (context.places.waiting > 0) {
      socket.emit('timeout');
      await settle();
    }
  });

  it('ends a request whose body does not come', async () => {
    const headers = { 'content-length': '9', expect: '100-continue' };
    const request = fixture.open('/v1/files/stalled', { method: 'PUT', headers });
    const cut = assert.rejects(answerOf(request), { code: 'ECONNRESET' });
    await once(request, 'continue');
    await limitPasses();
    await cut;
  });

  it('ends a reply that the client does not read', async () => {
    await fixture.put('large', Buffer.alloc(24 << 20, 7));
    const request = fixture.open('/v1/files/large');
    request.on('error', () => undefined).end();
    await once(request, 'response');
    await limitPasses();
    assert.equal(socket.destroyed, true);
    request.destroy();
  });
});
