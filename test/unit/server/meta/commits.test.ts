import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LEASE_MARGIN_MS, LEASE_TTL_MS } from '../../../../src/server/meta/limits.ts';
import { isSettled, leaderFixture, turn } from '../../../support/meta/meta-server-fixture.ts';
import { inoOf, type StubMetaClient, versionIn } from '../../../support/meta/stub-meta-client.ts';
import {
  bytes,
  copyRange,
  inline,
  link,
  mkfile,
  rename,
  setAttr,
  truncate,
  unlink,
  write,
} from '../../../support/namespace/namespace-ops.ts';

const ROOT = 1;
const BOUND_MS = LEASE_TTL_MS + LEASE_MARGIN_MS;

const getAttr = (client: StubMetaClient, ino: number) =>
  client.ask({ $case: 'getAttr', value: { ino } }, 'getAttr');

async function twoClients() {
  const fixture = await leaderFixture();
  const a = await fixture.client();
  const b = await fixture.client();
  const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
  return { ...fixture, fixture, a, b, ino };
}

describe('commits and recalls', () => {
  it('answers only after every other holder has acknowledged its recall', async () => {
    const { a, b, ino, fixture } = await twoClients();
    assert.equal((await getAttr(b, ino)).leased, true);
    b.autoAck = false;
    const commit = a.commit([setAttr(ino, { mode: 0o600 })]);
    assert.equal(await isSettled(commit), false);
    assert.equal(b.recalls.length, 1);
    const [recalled] = b.recalls[0]!.inodes;
    assert.equal(recalled?.ino, ino);
    assert.equal(recalled?.dataChanged, false);
    assert.equal(recalled?.removed, false);
    b.ack(b.recalls[0]!);
    const result = await commit;
    assert.equal(recalled?.version, versionIn(result));
    assert.equal(fixture.server.stats().recallsPending, 0);
  });

  it('distinguishes changes of data, changes of attributes, and removals', async () => {
    const { a, b, ino } = await twoClients();
    await getAttr(b, ino);
    await a.commit([truncate(ino, 10)]);
    assert.equal(b.recalls[0]?.inodes[0]?.dataChanged, true);
    await getAttr(b, ino);
    await a.commit([unlink(ROOT, 'f')]);
    assert.equal(b.recalls[1]?.inodes[0]?.removed, true);
  });

  it('sends one recall per client with all its inodes', async () => {
    const { a, b } = await twoClients();
    const inos = [];
    for (const name of ['x', 'y', 'z']) inos.push(inoOf(await a.commit([mkfile(ROOT, name)])));
    for (const ino of inos) await getAttr(b, ino);
    const before = b.recalls.length;
    await a.commit(inos.map((ino) => setAttr(ino, { mode: 0o600 })));
    assert.equal(b.recalls.length, before + 1);
    assert.deepEqual(
      b.recalls.at(-1)?.inodes.map((r) => r.ino),
      inos,
    );
  });

  it('does not recall from the committing client, which keeps its leases and gets new ones', async () => {
    const { a, b, ino } = await twoClients();
    await a.commit([setAttr(ino, { mode: 0o600 })]);
    assert.equal(a.recalls.length, 0);
    // Client `a` never read this inode. It caches the answer to its own commit.
    await b.commit([setAttr(ino, { mode: 0o640 })]);
    assert.deepEqual(
      a.recalls.map((r) => r.inodes.map((i) => i.ino)),
      [[ino]],
    );
  });

  it('sends no second recall to a client that has not read again', async () => {
    const { a, b, ino } = await twoClients();
    await getAttr(b, ino);
    await a.commit([setAttr(ino, { mode: 0o600 })]);
    await a.commit([setAttr(ino, { mode: 0o640 })]);
    assert.equal(b.recalls.length, 1);
  });

  it('waits for the recall of an earlier commit that is still in progress', async () => {
    const { a, b, fixture, ino } = await twoClients();
    const c = await fixture.client();
    await getAttr(b, ino);
    b.autoAck = false;
    const first = a.commit([setAttr(ino, { mode: 0o600 })]);
    const second = c.commit([setAttr(ino, { mode: 0o640 })]);
    assert.equal(await isSettled(second), false);
    b.ack(b.recalls[0]!);
    await Promise.all([first, second]);
    assert.equal(b.recalls.length, 1);
  });

  it('a refusal does not reveal a change that another client may not see yet', async () => {
    const { a, b, fixture } = await twoClients();
    const c = await fixture.client();
    await getAttr(b, ROOT);
    b.autoAck = false;
    const made = a.commit([mkfile(ROOT, 'g')]);
    const refused = c.commit([mkfile(ROOT, 'g')]);
    assert.equal(await isSettled(refused), false);
    b.ack(b.recalls[0]!);
    assert.equal((await refused).body?.$case, 'rejected');
    await made;
  });

  // Found by: npm run sim -- --seed 898700519 --profile mixed
  it('a success without effect does not reveal a change that another client may not see yet', async () => {
    const { a, b, ino, fixture } = await twoClients();
    const c = await fixture.client();
    await getAttr(b, ROOT);
    b.autoAck = false;
    const linked = a.commit([link(ino, ROOT, 'g')]);
    const renamed = c.commit([rename(ROOT, 'g', ROOT, 'f')]);
    assert.equal(await isSettled(renamed), false);
    b.ack(b.recalls[0]!);
    assert.equal((await renamed).body?.$case, 'ok');
    await linked;
  });

  it('does not copy data that another client may not see yet', async () => {
    const { a, b, ino, fixture } = await twoClients();
    const c = await fixture.client();
    const target = inoOf(await c.commit([mkfile(ROOT, 'copy')]));
    await getAttr(b, ino);
    b.autoAck = false;
    const written = a.commit([write(ino, [inline(0, 'new')])]);
    const copied = c.commit([copyRange(ino, 0, target, 0, 3)]);
    assert.equal(await isSettled(copied), false);
    b.ack(b.recalls[0]!);
    assert.equal((await copied).body?.$case, 'ok');
    await written;
  });

  it('recalls between the commits of one batch, so that only the last committer keeps the inode', async () => {
    const { a, b, fixture, ino } = await twoClients();
    fixture.replica.hold();
    const commits = [a.commit([setAttr(ino, { mode: 0o600 })]), b.commit([truncate(ino, 5)])];
    await turn();
    fixture.replica.release();
    const [first, second] = await Promise.all(commits);
    const recall = a.recalls.at(-1);
    assert.deepEqual(recall?.inodes, [
      { ino, version: versionIn(second), dataChanged: true, removed: false },
    ]);
    const order = a.log.map(({ body }) => body.$case);
    assert.ok(
      order.lastIndexOf('recall') < order.lastIndexOf('commit'),
      'the recall comes before the answer',
    );
    assert.ok(first !== undefined);
    assert.equal(b.recalls.length, 0);
  });

  it('a dead client delays a commit only until its lease has expired', async () => {
    const { a, b, ino, timers } = await twoClients();
    await timers.advance(300);
    await a.ping();
    await b.ping(); // this renews its last lease
    const granted = timers.nowMs();
    await getAttr(b, ino);
    await timers.advance(200);
    b.break();
    const commit = a.commit([setAttr(ino, { mode: 0o600 })]);
    await timers.advance(granted + BOUND_MS - 1 - timers.nowMs());
    assert.equal(await isSettled(commit), false);
    await timers.advance(1);
    assert.equal(await isSettled(commit), true);
    assert.equal(timers.nowMs(), granted + BOUND_MS);
  });

  it('pings after the recall do not prolong the wait for a client without an acknowledgement', async () => {
    const { a, b, ino, timers, fixture } = await twoClients();
    await getAttr(b, ino);
    b.autoAck = false;
    const commit = a.commit([setAttr(ino, { mode: 0o600 })]);
    for (let i = 0; i < 4; i++) {
      await timers.advance(BOUND_MS / 4 - 1);
      await b.ping();
      assert.equal(await isSettled(commit), false);
    }
    await timers.advance(4);
    assert.equal(await isSettled(commit), true);
    assert.equal(fixture.server.stats().recallsExpired, 1);
  });

  it('does not wait for a client whose lease has expired', async () => {
    const { a, b, ino, timers } = await twoClients();
    await getAttr(b, ino);
    b.autoAck = false;
    await timers.advance(BOUND_MS);
    await a.ping();
    assert.equal(await isSettled(a.commit([setAttr(ino, { mode: 0o600 })])), true);
  });

  it('a ping on a new stream counts as an acknowledgement, because the client has dropped its cache', async () => {
    const { a, b, fixture, ino } = await twoClients();
    await getAttr(b, ino);
    b.autoAck = false;
    const commit = a.commit([setAttr(ino, { mode: 0o600 })]);
    b.break();
    assert.equal(await isSettled(commit), false);
    await fixture.mount(b.session);
    assert.equal(await isSettled(commit), true);
  });

  it('a late hello from a stream that the client has given up does not end its leases', async () => {
    const { a, b, fixture, ino } = await twoClients();
    await getAttr(b, ino);
    // The end of its stream has not reached the client yet.
    for (let hellos = 0; hellos < 2; hellos++) await fixture.stub().hello(b.session);
    const commit = a.commit([setAttr(ino, { mode: 0o600 })]);
    assert.equal(await isSettled(commit), false);
    await fixture.timers.advance(LEASE_TTL_MS + LEASE_MARGIN_MS);
    assert.equal(await isSettled(commit), true);
  });

  it('sends recalls for a commit whose answer is lost, and its retry waits for them', async () => {
    const { a, b, ino, replica } = await twoClients();
    await getAttr(b, ino);
    b.autoAck = false;
    replica.hold();
    const request = a.commitRequest([setAttr(ino, { mode: 0o600 })]);
    const lost = a.call(request);
    await turn();
    replica.releaseLost();
    assert.equal((await lost).$case, 'notLeader');
    assert.equal(b.recalls.length, 1);
    const retry = a.ask(request, 'commit');
    assert.equal(await isSettled(retry), false);
    b.ack(b.recalls[0]!);
    const result = await retry;
    assert.equal(result.body?.$case, 'ok');
    assert.ok(result.index < replica.appliedIndex(), 'the answer comes from the first application');
    assert.equal(b.recalls.length, 1, 'the duplicate changed nothing');
  });

  it('creating a name recalls the directory from clients that cache its absence', async () => {
    const { a, b } = await twoClients();
    const lookup = await b.ask({ $case: 'lookup', value: { parent: ROOT, name: bytes('new') } }, 'lookup');
    assert.equal(lookup.found, false);
    assert.equal(lookup.leased, true);
    await a.commit([mkfile(ROOT, 'new')]);
    assert.deepEqual(
      b.recalls.at(-1)?.inodes.map((r) => r.ino),
      [ROOT],
    );
  });
});
