import assert from 'node:assert/strict';
import dns from 'node:dns';
import { isIP } from 'node:net';
import { after, before, describe, it, mock } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { noServersError } from '../../../../src/admin/no-servers.ts';
import { deferred } from '../../../../src/base/async.ts';
import type { ServerId } from '../../../../src/base/ids.ts';
import { RaftMessage, RaftMessageType } from '../../../../src/gen/ringfs/v1/raft.ts';
import { callAdmin } from '../../../../src/io/grpc/admin-client.ts';
import { blockConnector } from '../../../../src/io/grpc/connectors.ts';
import { GrpcRaftTransport } from '../../../../src/io/grpc/raft-transport.ts';
import { GrpcServer } from '../../../../src/io/grpc/server.ts';
import { keepAlive } from '../../../../src/io/os/keep-alive.ts';
import { connect } from '../../../../src/library/index.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

/** Servers on loopback under names that only a mocked look-up knows. Each test has its own name. */

const PATIENT = { connectTimeoutMs: 60_000 };
const [A, B] = ['s1', 's2'] as [ServerId, ServerId];
const records = new Map<string, readonly string[] | Promise<readonly string[]>>();
const failure = (code: string): Error => Object.assign(new Error('getaddrinfo'), { code });
const textQueries = mock.method(dns.promises, 'resolveTxt', () => Promise.resolve([]));
mock.method(dns.promises, 'lookup', async (host: string) => {
  const addresses = await records.get(host);
  if (addresses === undefined) throw failure('ENOTFOUND');
  return addresses.map((address) => ({ address, family: isIP(address) }));
});

let endAlive: () => void;
before(() => {
  endAlive = keepAlive();
});
after(() => endAlive());

async function serve(address: string): Promise<{ port: number; heard: Promise<void>; close(): void }> {
  const heard = deferred();
  const server = new GrpcServer({ logger: new RecordingLogger() });
  server.addRaft({ onMessages: () => heard.resolve(), onSnapshot: () => Promise.resolve() });
  server.addBlock(() => ({ onRequest: () => Promise.resolve(undefined), onClose: () => undefined }));
  return { port: await server.listen(address), heard: heard.promise, close: () => server.close() };
}

describe('a server with a host name', () => {
  it('is reached at any of its addresses, without queries for TXT records', async (t) => {
    records.set('bound.test', ['127.0.0.1']).set('several.test', ['::1', '127.0.0.2', '127.0.0.1']);
    const { port, close } = await serve('bound.test:0');
    t.after(close);
    for (const host of ['bound.test', 'several.test']) {
      (await blockConnector().connect(`${host}:${port}`, PATIENT)).close();
    }
    assert.equal(textQueries.mock.callCount(), 0);
  });

  it('is looked up outside the time limits, and a failure names DNS', async () => {
    const answer = deferred<readonly string[]>();
    records.set('slow.test', answer.promise);
    const failed = /slow\.test:1: DNS has failed for slow\.test \(EAI_AGAIN\)/;
    const calls = [
      assert.rejects(blockConnector().connect('slow.test:1', { connectTimeoutMs: 1 }), failed),
      assert.rejects(callAdmin('slow.test:1', 'status', {}, 1), failed),
    ];
    const library = connect({ servers: 'slow.test:1', connectTimeoutMs: 20, logLevel: 'silent' });
    await assert.rejects(library, /DNS has not answered for slow\.test/);
    answer.reject(failure('EAI_AGAIN'));
    await Promise.all(calls);
  });

  it('that is unknown leads to advice about DNS', async () => {
    const reason = await callAdmin('typo.test:1', 'status', {}, 1).then(
      String,
      (error: Error) => error.message,
    );
    const { message, hint } = noServersError(['a:1', 'typo.test:1'], ['a:1: not reachable', reason]);
    assert.match(message, /DNS does not know the name typo\.test/);
    assert.match(hint ?? '', /getent hosts/);
  });

  it('is found by Raft once it has a record, and followed to a new address', async (t) => {
    const first = await serve('127.0.0.1:0');
    t.after(first.close);
    const second = await serve(`127.0.0.2:${first.port}`);
    t.after(second.close);
    const logger = new RecordingLogger();
    const transport = new GrpcRaftTransport({ logger }, { id: A, address: 'a.test:1', clusterId: 'c' });
    t.after(() => transport.close());
    transport.setPeer(B, `moves.test:${first.port}`);
    const message = {
      ...RaftMessage.decode(new Uint8Array(0)),
      type: RaftMessageType.APPEND,
      from: A,
      to: B,
    };
    const sending = setInterval(() => transport.send([message]), 5);
    t.after(() => clearInterval(sending));
    while (logger.lines.length === 0) await sleep(1);
    records.set('moves.test', ['127.0.0.1']);
    await first.heard;
    records.set('moves.test', ['127.0.0.2']);
    first.close();
    await second.heard;
    assert.equal(logger.lines.length, 1);
    assert.match(JSON.stringify(logger.lines[0]), /DNS does not know the name moves\.test/);
  });
});
