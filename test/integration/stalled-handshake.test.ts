import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { after, describe, it, type TestContext } from 'node:test';
import { status } from '@grpc/grpc-js';
import type { ServerId } from '../../src/base/ids.ts';
import type { CallStatus } from '../../src/io/grpc/connection-problem.ts';
import { openCall } from '../../src/io/grpc/open-call.ts';
import { openClient } from '../../src/io/grpc/open-client.ts';
import { PeerStream } from '../../src/io/grpc/raft-peer-stream.ts';
import { GrpcServer } from '../../src/io/grpc/server.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import { formatClusterKey } from '../../src/io/tls/cluster-key.ts';
import { KeyRing } from '../../src/io/tls/key-ring.ts';
import { setProcessKeys } from '../../src/io/tls/process-keys.ts';
import { RecordingLogger } from '../support/output/recording-logger.ts';
import { until } from '../support/processes/test-cluster.ts';

describe('the Raft stream to a peer', { concurrency: true }, () => {
  const folder = mkdtempSync(`${tmpdir()}/ringfs-handshake-`);
  after(() => rmSync(folder, { recursive: true }));
  writeFileSync(`${folder}/key`, formatClusterKey(new Uint8Array(32).fill(1)), { mode: 0o600 });
  const keys = new KeyRing(new SystemTimers(), `${folder}/key`, { role: 'server', name: 'a', keyId: '' });
  setProcessKeys(keys);
  const logger = new RecordingLogger();

  /** After `refusals` resets, a connection gets `fault`. A healthy server then takes the port. */
  async function recoversFrom(t: TestContext, fault: (socket: Socket) => void, refusals = 0) {
    const faulty = createServer().listen(0, '127.0.0.1');
    await once(faulty, 'listening');
    const address = `127.0.0.1:${(faulty.address() as AddressInfo).port}`;
    const peer = new PeerStream('b' as ServerId, address, { logger });
    for (let n = 0; n < refusals; n++) ((await once(faulty, 'connection'))[0] as Socket).resetAndDestroy();
    const [socket] = (await once(faulty, 'connection')) as [Socket];
    faulty.close();
    fault(socket.on('error', () => {}).resume());
    const server = new GrpcServer({ logger, keys });
    t.after(() => [peer.close(), server.close(), socket.destroy()]);
    server.addRaft({ onMessages: () => {}, onSnapshot: async () => {} });
    assert.equal(peer.ready, false);
    await server.listen(address);
    await until('the stream is open', () => peer.ready);
    await until('the faulty connection is closed', () => socket.closed);
  }

  /** Sends the header of a TLS record of 4 KiB, and then its content byte by byte. */
  function drip(socket: Socket) {
    socket.write(Uint8Array.of(0x16, 3, 3, 0x10, 0));
    const timer = setInterval(() => socket.write('x'), 500);
    socket.once('close', () => clearInterval(timer));
  }

  for (const refusals of [0, 2]) {
    it(`opens after ${refusals} resets and a peer that was paused`, (t) =>
      recoversFrom(t, () => {}, refusals));
    it(`opens after ${refusals} resets and a handshake that never ends`, (t) =>
      recoversFrom(t, drip, refusals));
  }

  it('has a client whose calls without a deadline end at a paused peer', async (t) => {
    const paused = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1');
    await once(paused, 'listening');
    const opened = openClient(`ipv4:127.0.0.1:${(paused.address() as AddressInfo).port}`);
    t.after(() => [opened.destroy(), paused.close()]);
    const ended = await new Promise<CallStatus>((onEnd) =>
      openCall(opened.client, '/a/b', { onOpen: () => {}, onEnd }),
    );
    assert.equal(ended.code, status.UNAVAILABLE);
  });
});
