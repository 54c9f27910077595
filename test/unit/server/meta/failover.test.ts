import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BUSY_CHANGES_MIN } from '../../../../src/server/meta/leader/coherence/policy/contention.ts';
import { WRITER_MS } from '../../../../src/server/meta/leader/coherence/policy/units.ts';
import { LEASE_MARGIN_MS, LEASE_TTL_MS } from '../../../../src/server/meta/limits.ts';
import {
  isSettled,
  leaderFixture,
  MetaServerFixture,
  turn,
} from '../../../support/meta/meta-server-fixture.ts';
import { inoOf, type RequestBody } from '../../../support/meta/stub-meta-client.ts';
import { bytes, mkfile, setAttr } from '../../../support/namespace/namespace-ops.ts';

const ROOT = 1;
const BOUND_MS = LEASE_TTL_MS + LEASE_MARGIN_MS;

/** Two servers share one log. `first` leads, then `second` does. Two clients have sessions. */
async function failover() {
  const first = await leaderFixture();
  const second = new MetaServerFixture(
    {},
    { id: 's2', timers: first.timers, machine: first.replica.machine },
  );
  const a = await first.client();
  const b = await first.client();
  const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
  const change = async (): Promise<void> => {
    first.replica.becomeFollower('s2');
    second.replica.becomeLeader();
    await turn();
  };
  return { first, second, a, b, ino, timers: first.timers, change };
}

describe('change of leader', () => {
  it('ends the streams of sessions and names the new leader', async () => {
    const { a, b, change } = await failover();
    await change();
    for (const client of [a, b]) {
      assert.equal(client.open, false);
      assert.deepEqual(client.log.at(-1)?.body, {
        $case: 'notLeader',
        value: { leaderId: 's2', leaderAddress: 's2:1' },
      });
    }
  });

  it('keeps observers connected', async () => {
    const { first, change } = await failover();
    const observer = first.stub();
    await observer.observe();
    await change();
    assert.equal(observer.open, true);
    const topology = await observer.ask({ $case: 'topology', value: {} }, 'topology');
    assert.equal(topology.leaderId, 's2');
  });

  it('the old leader does not acknowledge a commit that waits for a recall', async () => {
    const { a, b, ino, change } = await failover();
    await b.ask({ $case: 'getAttr', value: { ino } }, 'getAttr');
    b.autoAck = false;
    const commit = a.call(a.commitRequest([setAttr(ino, { mode: 0o600 })]));
    await turn();
    await change();
    assert.equal((await commit).$case, 'notLeader');
  });

  it('the new leader applies a mutation at once and answers it after the lease time', async () => {
    const { second, a, timers, change } = await failover();
    await change();
    const since = timers.nowMs();
    const client = second.stub();
    await client.hello(a.session);
    client.sequence = a.sequence;
    const applied = second.replica.appliedIndex();
    const commit = client.commit([mkfile(ROOT, 'g')]);
    await turn();
    assert.equal(second.replica.appliedIndex(), applied + 1);
    // Reads are answered meanwhile.
    await client.ping();
    await client.ask({ $case: 'lookup', value: { parent: ROOT, name: bytes('f') } }, 'lookup');
    await timers.advance(BOUND_MS - 1);
    assert.equal(await isSettled(commit), false);
    await timers.advance(1);
    assert.equal((await commit).body?.$case, 'ok');
    assert.equal(timers.nowMs() - since, BOUND_MS);
  });

  it('the new leader answers as soon as every session has said hello', async () => {
    const { second, a, b, timers, change } = await failover();
    await change();
    const client = second.stub();
    await client.hello(a.session);
    client.sequence = a.sequence;
    const commit = client.commit([mkfile(ROOT, 'g')]);
    assert.equal(await isSettled(commit), false);
    await second.stub().hello(b.session);
    assert.equal(await isSettled(commit), true);
    assert.equal(timers.nowMs(), 0);
  });

  it('the new leader tells of no delegation while leases of the old one may be in use', async () => {
    const requests: RequestBody[] = [
      { $case: 'wantDelegation', value: { ino: ROOT, changesEntries: false, inos: [] } },
      { $case: 'wantDelegation', value: { ino: ROOT, changesEntries: true, inos: [] } },
    ];
    for (const request of [undefined, ...requests]) {
      const { second, a, timers, change } = await failover();
      await change();
      const mount = await second.mount(a.session);
      mount.sequence = a.sequence;
      const reply = mount.call(request ?? mount.commitRequest([mkfile(ROOT, 'g')]));
      await turn();
      await timers.advance(BOUND_MS - 1);
      assert.equal(mount.delegated.length, 0);
      await timers.advance(1);
      await reply;
      await turn();
      assert.ok(mount.delegated.includes(ROOT));
    }
  });

  it('requests that wait for a look or a turn end with the leadership, and leave no timer', async () => {
    const fixture = await leaderFixture();
    const [holder, reader] = [await fixture.mount(), await fixture.mount()];
    await holder.commit([mkfile(ROOT, 'f')]);
    await turn();
    const waiting = [reader.call({ $case: 'getAttr', value: { ino: ROOT } })];
    // Each of these is busy, so the second one waits behind the turn of the first.
    await fixture.timers.advance(WRITER_MS + 1);
    for (const writer of [await fixture.mount(), await fixture.mount()]) {
      for (let i = 0; i <= BUSY_CHANGES_MIN; i++) {
        waiting.push(writer.call(writer.commitRequest([mkfile(ROOT, `g${i}`)])));
      }
    }
    await turn();
    assert.ok(holder.log.some(({ body }) => body.$case === 'look'));
    fixture.replica.becomeFollower();
    assert.equal(await isSettled(Promise.all(waiting)), true);
    for (const reply of await Promise.all(waiting)) assert.equal(reply.$case, 'notLeader');
    await fixture.timers.advance(BOUND_MS);
    assert.equal(fixture.timers.waiting, 0);
  });

  it('a new session does not replace a missing one', async () => {
    const { second, change } = await failover();
    await change();
    const client = await second.client();
    assert.equal(await isSettled(client.commit([mkfile(ROOT, 'g')])), false);
  });

  it('the new leader answers a refused commit at once', async () => {
    const { second, a, change } = await failover();
    await change();
    const client = second.stub();
    await client.hello(a.session);
    client.sequence = a.sequence;
    assert.equal((await client.commit([mkfile(ROOT, 'f')])).body?.$case, 'rejected');
  });

  it('a retry of a commit that the old leader applied waits too', async () => {
    const { first, second, a, b, timers, change } = await failover();
    const request = a.commitRequest([mkfile(ROOT, 'g')]);
    first.replica.hold();
    const lost = a.call(request);
    await turn();
    first.replica.releaseLost();
    await lost;
    await change();
    const client = second.stub();
    await client.hello(a.session);
    const retry = client.ask(request, 'commit');
    assert.equal(await isSettled(retry), false);
    await second.stub().hello(b.session);
    assert.equal((await retry).body?.$case, 'ok');
    assert.equal(timers.nowMs(), 0);
  });

  it('a leader that is deposed again acknowledges none of the commits that it held back', async () => {
    const { second, a, change } = await failover();
    await change();
    const client = second.stub();
    await client.hello(a.session);
    client.sequence = a.sequence;
    const commit = client.call(client.commitRequest([mkfile(ROOT, 'g')]));
    await turn();
    second.replica.becomeFollower();
    assert.equal((await commit).$case, 'notLeader');
    assert.equal(second.timers.waiting, 0, 'no timer outlives the leadership');
  });

  it('a read that waits for the barrier gets no lease of the old term', async () => {
    const { first, b, ino, change } = await failover();
    let go: (() => void) | undefined;
    first.replica.barrier = () =>
      new Promise((resolve) => {
        go = resolve;
      });
    const read = b.call({ $case: 'getAttr', value: { ino } });
    await turn();
    await change();
    first.replica.becomeLeader();
    go?.();
    assert.equal((await read).$case, 'notLeader');
  });
});

describe('a server that does not lead', () => {
  const requests: RequestBody[] = [
    {
      $case: 'hello',
      value: { session: 0, nonce: new Uint8Array(16), client: 'c', clusterId: '', observer: false },
    },
    { $case: 'ping', value: {} },
    { $case: 'getAttr', value: { ino: ROOT } },
    { $case: 'commit', value: { command: new Uint8Array(0) } },
    { $case: 'statFs', value: {} },
  ];

  it('names the leader to all clients except observers', async () => {
    const fixture = new MetaServerFixture();
    fixture.replica.becomeFollower('s2');
    for (const request of requests) {
      const reply = await fixture.stub().ask(request, 'notLeader');
      assert.deepEqual(reply, { leaderId: 's2', leaderAddress: 's2:1' }, request.$case);
    }
    const observer = fixture.stub();
    const hello = await observer.observe();
    assert.equal(hello.clusterId, 'c1');
    assert.equal(await observer.ping(), false);
    await observer.ask({ $case: 'statFs', value: {} }, 'notLeader');
    const topology = await observer.ask({ $case: 'topology', value: {} }, 'topology');
    assert.deepEqual(topology, {
      clusterId: 'c1',
      leaderId: 's2',
      members: [{ id: 's1', address: 's1:1', voter: true }],
      blockNodes: [],
      replicas: 3,
      appliedIndex: 1,
      rights: undefined,
      clusterKeys: [],
      contentKey: undefined,
      hasTiers: undefined,
    });
  });

  it('names no leader while it is elected but not ready', async () => {
    const fixture = new MetaServerFixture();
    fixture.replica.leader = () => ({ id: fixture.replica.id, address: 's1:1' });
    assert.deepEqual(await fixture.stub().ask(requests[0]!, 'notLeader'), {
      leaderId: '',
      leaderAddress: '',
    });
  });

  it('serves at once if its replica already leads when it starts', async () => {
    const fixture = new MetaServerFixture();
    fixture.server.stop();
    fixture.replica.becomeLeader();
    const again = new MetaServerFixture({}, { timers: fixture.timers, machine: fixture.replica.machine });
    again.replica.becomeLeader();
    assert.equal(again.server.stats().leading, true);
    assert.equal(fixture.server.stats().leading, false, 'a stopped server does not lead');
  });
});
