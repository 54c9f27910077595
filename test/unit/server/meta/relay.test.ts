import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { MetaReply, MetaRequest } from '../../../../src/gen/ringfs/v1/meta.ts';
import { type RpcConnection, type RpcConnectOptions, RpcError } from '../../../../src/ports/rpc.ts';
import type { ReplyBody, RequestBody } from '../../../../src/server/meta/requests/context.ts';
import { Relay } from '../../../../src/server/meta/streams/relay.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { MetaCluster } from '../../../support/meta/meta-cluster.ts';
import { nonceOf, StubMetaClient } from '../../../support/meta/stub-meta-client.ts';

const HELLO = {
  session: 7,
  nonce: new Uint8Array(16),
  client: 'c',
  clusterId: '',
  observer: false,
  relay: true,
};
const WELCOME: ReplyBody = {
  $case: 'hello',
  value: { session: 7, clusterId: 'x', time: undefined, sessionTtlMs: 1, leaseTtlMs: 1, replicas: 3 },
};
const GET: RequestBody = { $case: 'getAttr', value: { ino: 1 } };
const RECALL = { $case: 'recall', value: { recallId: 1, inodes: [] } } as ReplyBody;

interface Call {
  readonly body: RequestBody;
  answer(reply: ReplyBody): void;
  fail(error: RpcError): void;
}

/** A relay between a client and a leader. The test plays the leader. */
function setUp() {
  const timers = new VirtualTimers();
  const calls: Call[] = [];
  const sent: RequestBody[] = [];
  const told: string[] = [];
  let options: RpcConnectOptions<MetaReply> = {};
  let closed = false;
  const upstream: RpcConnection<MetaRequest, MetaReply> = {
    open: true,
    call: (body, { onReply } = {}) =>
      new Promise((resolve, reject) => {
        const answer = (reply: ReplyBody): void => {
          onReply?.();
          resolve(reply);
        };
        calls.push({ body, answer, fail: reject });
      }),
    send: (body) => void sent.push(body),
    close: () => {
      closed = true;
    },
  };
  const relay = new Relay({
    connector: {
      connect: async (_address, given = {}) => {
        options = given;
        return upstream;
      },
    },
    timers,
    peer: { remote: 'c', push: (body) => void told.push(`push ${body.$case}`), close: () => undefined },
    onClose: () => void told.push('closed'),
  });
  const open = async (): Promise<ReplyBody> => {
    const opening = relay.open(HELLO, 's1:1');
    await Promise.resolve();
    await Promise.resolve();
    calls[0]!.answer(WELCOME);
    return opening;
  };
  return {
    timers,
    relay,
    open,
    calls,
    sent,
    told,
    push: () => options.onPush!(RECALL),
    drop: () => options.onClose!(new RpcError('unavailable', 'gone')),
    isClosed: () => closed,
  };
}

describe('a relay', () => {
  it('forwards the hello as one that must not be relayed again, and reports the leader', async () => {
    const { open, calls } = setUp();
    const reply = await open();
    assert.deepEqual(calls[0]?.body, { $case: 'hello', value: { ...HELLO, relay: false } });
    assert.ok(reply.$case === 'hello' && reply.value.relayedTo === 's1:1');
  });

  it('keeps each order of replies and pushes, however they are cut into pieces', async () => {
    // Each digit is a reply, a push, the end of a piece of the stream, or a pause.
    for (let number = 0; number < 4 ** 5; number++) {
      const steps = number.toString(4).padStart(5, '0');
      const { open, relay, calls, told, push, drop, timers } = setUp();
      await open();
      const expected: string[] = [];
      for (let at = 0; at < steps.length; at++) void relay.request(GET).then(() => told.push(`reply ${at}`));
      for (let at = 0; at < steps.length; at++) {
        if (steps[at] === '0') {
          calls[at + 1]!.answer({ $case: 'getAttr', value: { attr: undefined, leased: true } });
          expected.push(`reply ${at}`);
        } else if (steps[at] === '1') {
          push();
          expected.push('push recall');
        } else await (steps[at] === '2' ? setImmediate() : timers.advance(1));
      }
      drop();
      await timers.advance(1);
      assert.deepEqual(told, [...expected, 'closed'], steps);
    }
  });

  it('forwards one-way messages, and informs the client when the leader is gone', async () => {
    const { open, relay, sent, told, drop, timers } = setUp();
    await open();
    const acknowledgement: RequestBody = { $case: 'recallAck', value: { recallId: 1 } };
    assert.equal(await relay.request(acknowledgement), undefined);
    assert.deepEqual(sent, [acknowledgement]);
    drop();
    await timers.advance(1);
    assert.deepEqual(told, ['closed']);
  });

  it('refuses a request if too many are in progress, or if the leader does not know it', async () => {
    const { open, relay, calls } = setUp();
    await open();
    for (const [code, errno] of [
      ['overloaded', 'EAGAIN'],
      ['protocol', 'EPROTO'],
    ] as const) {
      const request = relay.request(GET);
      calls.at(-1)!.fail(new RpcError(code, 'no'));
      await assert.rejects(request, (error: { code?: string }) => error.code === errno);
    }
  });

  it('closes its stream to the leader with the client, even while it is opening', async () => {
    const { relay, isClosed } = setUp();
    const opening = relay.open(HELLO, 's1:1');
    relay.close();
    await assert.rejects(opening, RpcError);
    assert.equal(isClosed(), true);
  });
});

describe('a follower', () => {
  it('does not carry the hello of a stream that has ended, which would take the session', async () => {
    const cluster = new MetaCluster();
    const client = new StubMetaClient(cluster.member(0).server.accept);
    const { session } = await client.hello();
    const { server } = cluster.member(1);
    const late = new StubMetaClient(server.accept);
    const hello = late.call({ $case: 'hello', value: { ...HELLO, session, nonce: nonceOf(session) } });
    late.break();
    await cluster.timers.resolve(hello);
    assert.equal(client.open, true);
  });
});
