import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { ControlClient, ControlServer, type StoreReport } from '../../../mount/control-socket.ts';
import { sourceName } from '../../../mount/devfuse/loop-device.ts';
import { deferred } from '../../../src/base/async.ts';
import { HandTimers, settle } from '../../support/mount/vfs-fixture.ts';

const PLACE = { device: '0:77', ownerUid: process.getuid?.() ?? 0 };
const PENDING: StoreReport = { state: 'pending', reason: 'full' };

function rig(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'control-'));
  const timers = new HandTimers();
  const closers: (() => void)[] = [];
  t.after(() => {
    for (const close of closers) close();
    rmSync(folder, { recursive: true });
  });
  const serve = async (answer: Promise<StoreReport>): Promise<ControlServer> => {
    const server = new ControlServer(new HandTimers(), () => answer);
    closers.push(() => server.withdraw());
    await server.listen(PLACE, folder);
    return server;
  };
  const connect = async (): Promise<ControlClient | undefined> => {
    const client = await ControlClient.connect(PLACE, timers, folder);
    closers.push(() => client?.close());
    return client;
  };
  return { folder, timers, serve, connect };
}

describe('the control socket of a mount', () => {
  it('answers after the unmount, and with its last report after the end', async (t) => {
    const { serve, connect } = rig(t);
    const server = await serve(Promise.resolve(PENDING));
    const client = await connect();
    assert.deepEqual(await client?.ask('store'), PENDING);
    server.withdraw();
    assert.equal(await connect(), undefined);
    assert.deepEqual(await client?.ask('store'), PENDING);
    await server.close({ state: 'stored' });
    assert.deepEqual(await client?.ask('store'), { state: 'stored' });
  });

  it('belongs to the later of two mounts with one device number', async (t) => {
    const { serve, connect } = rig(t);
    const earlier = await serve(Promise.resolve({ state: 'stored' }));
    await serve(Promise.resolve(PENDING));
    earlier.withdraw();
    assert.deepEqual(await (await connect())?.ask('store'), PENDING);
  });

  it('does not take a silent process for a success', async (t) => {
    const { serve, connect, timers } = rig(t);
    await serve(deferred<StoreReport>().promise);
    const report = (await connect())?.ask('store');
    await settle();
    timers.advance(30_000);
    assert.equal((await report)?.state, 'pending');
  });

  it('is not used in a folder that other users can change', async (t) => {
    const { folder, serve, connect } = rig(t);
    await serve(Promise.resolve(PENDING));
    chmodSync(folder, 0o777);
    assert.equal(await connect(), undefined);
    await assert.rejects(serve(Promise.resolve(PENDING)), /not a private folder/);
  });
});

describe('the source of a mount of the type fuseblk', () => {
  it('keeps as many whole addresses as a file name can hold', () => {
    assert.equal(sourceName('h1:7400,h2:7400:/'), 'h1:7400,h2:7400');
    const long = `${'h'.repeat(100)}:7400`;
    assert.equal(sourceName([long, long, long].join(',')), `${long},${long}`);
  });
});
