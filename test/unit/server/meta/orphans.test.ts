import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SESSION_TTL_MS } from '../../../../src/base/limits.ts';
import { listOrphans } from '../../../../src/core/namespace/read.ts';
import { BlockNodeInfo } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { OrphanQueue } from '../../../../src/server/meta/leader/garbage/orphan-queue.ts';
import { OrphanReaper } from '../../../../src/server/meta/leader/garbage/orphan-reaper.ts';
import {
  ORPHAN_BURST_MIN,
  ORPHAN_PAUSE_FACTOR,
  ORPHAN_QUERY_TIMEOUT_MS,
  ORPHAN_RETRY_MS_MAX,
  ORPHAN_ROUND_INTERVAL_MS,
  ORPHAN_ROUNDS_SKIPPED_MAX,
  ORPHANS_PER_REAP_MAX,
  ORPHANS_URGENT_MIN,
  SESSION_SWEEP_INTERVAL_MS,
} from '../../../../src/server/meta/limits.ts';
import { leaderFixture, type MetaServerFixture, turn } from '../../../support/meta/meta-server-fixture.ts';
import { inoOf, type StubMetaClient } from '../../../support/meta/stub-meta-client.ts';
import { inline, link, mkfile, mktemp, unlink, write } from '../../../support/namespace/namespace-ops.ts';

const ROOT = 1;
const CHUNK = 64 * 1024 * 1024;

const orphans = async (fixture: MetaServerFixture): Promise<number[]> =>
  (await listOrphans(fixture.replica.state, 0, 100)).map((row) => row.ino);

async function unlinked(client: StubMetaClient, name: string): Promise<number> {
  const ino = inoOf(await client.commit([mkfile(ROOT, name)]));
  await client.commit([unlink(ROOT, name)]);
  return ino;
}

const round = async (fixture: MetaServerFixture, rounds = 1): Promise<void> =>
  fixture.timers.advance(rounds * ORPHAN_ROUND_INTERVAL_MS);

async function reportCapacity(fixture: MetaServerFixture, client: StubMetaClient, capacityBytes: number) {
  const node = {
    ...BlockNodeInfo.decode(new Uint8Array()),
    id: 'n',
    address: 'n:1',
    virtualNodes: 8,
    capacityBytes,
  };
  await client.ask({ $case: 'blockNodeReport', value: { node } }, 'blockNodeReport');
  await round(fixture, 2);
}

describe('many unlinked inodes', () => {
  const COUNT = 2 * ORPHAN_BURST_MIN;
  const COMMAND_MS = 20;

  /** The first command of the reaper has just ended. `last` is the inode that it comes to last. */
  async function afterFirstCommand(capacityBytes: number, count = COUNT) {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    await reportCapacity(fixture, a, capacityBytes);
    for (let left = count - 1; left > 0; left -= COUNT) {
      await a.commit(Array.from({ length: Math.min(left, COUNT) }, () => mktemp(ROOT)));
    }
    const last = inoOf(await a.commit([mktemp(ROOT)]));
    fixture.replica.hold();
    await round(fixture, 2);
    await fixture.timers.advance(COMMAND_MS);
    fixture.replica.release();
    await fixture.timers.advance(1);
    return { fixture, a, last, reaped: () => fixture.server.stats().orphansReaped };
  }

  it('are deleted with pauses', async () => {
    const { fixture, reaped } = await afterFirstCommand(2 ** 40);
    await fixture.timers.advance((ORPHAN_PAUSE_FACTOR - 1) * COMMAND_MS);
    assert.equal(reaped(), ORPHANS_PER_REAP_MAX);
    await fixture.timers.advance(2 * COMMAND_MS);
    assert.equal(reaped(), COUNT);
  });

  it('are deleted at full speed if room is short', async () => {
    assert.equal((await afterFirstCommand(2 ** 30)).reaped(), COUNT);
  });

  it('are deleted at full speed while there are too many', async () => {
    const { reaped } = await afterFirstCommand(2 ** 40, ORPHANS_URGENT_MIN + COUNT);
    assert.ok(reaped() >= COUNT, `${reaped()} are deleted`);
  });

  it('keep one that is opened by a new name during a pause', async () => {
    const { fixture, a, last } = await afterFirstCommand(2 ** 40);
    await a.commit([link(last, ROOT, 'f')]);
    a.openInodes = new Set([last]);
    await a.commit([unlink(ROOT, 'f')]);
    await round(fixture, 4);
    assert.deepEqual(await orphans(fixture), [last]);
  });
});

describe('unlinked inodes', () => {
  it('wait while a program removes many more, but not for ever', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    const burst = Array.from({ length: ORPHAN_BURST_MIN }, () => [
      mkfile(ROOT, 'f'),
      unlink(ROOT, 'f'),
    ]).flat();
    for (let i = 0; i <= ORPHAN_ROUNDS_SKIPPED_MAX; i++) {
      assert.equal(a.queries.length, 0);
      await a.commit(burst);
      await round(fixture);
    }
    assert.notEqual(a.queries.length, 0);
  });

  it('wait for the next round if they come during a small one', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    a.openInodes = undefined;
    const first = await unlinked(a, 'f');
    await round(fixture);
    const second = await unlinked(a, 'f');
    a.openInodes = new Set();
    a.send({ $case: 'openInodesReply', value: { queryId: 1, open: [] } });
    await round(fixture, 0.5);
    assert.deepEqual([a.queries, await orphans(fixture)], [[[first]], [second]]);
    await round(fixture);
    assert.deepEqual(await orphans(fixture), []);
  });

  it('wait while large commits make files, but not for ever', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    await a.commit(
      Array.from({ length: ORPHAN_BURST_MIN }, () => [mkfile(ROOT, 'f'), unlink(ROOT, 'f')]).flat(),
    );
    await round(fixture);
    for (let i = 0; i <= ORPHAN_ROUNDS_SKIPPED_MAX; i++) {
      assert.equal(a.queries.length, 0);
      await a.commit(Array.from({ length: 64 }, (_, n) => mkfile(ROOT, `${i}-${n}`)));
      await round(fixture);
    }
    assert.notEqual(a.queries.length, 0);
  });

  for (const [capacityBytes, waits] of [
    [2 ** 40, true],
    [2 ** 30, false],
  ] as const) {
    it(`${waits ? 'wait' : 'do not wait'} for a program that makes files, with ${capacityBytes} bytes of room`, async () => {
      const fixture = await leaderFixture();
      const a = await fixture.client();
      await reportCapacity(fixture, a, capacityBytes);
      await a.commit(
        Array.from({ length: ORPHAN_BURST_MIN }, () => [mkfile(ROOT, 'f'), unlink(ROOT, 'f')]).flat(),
      );
      for (let i = 0; i < 4; i++) {
        await a.commit([mkfile(ROOT, `${i}`)]);
        await round(fixture);
      }
      assert.equal(a.queries.length === 0, waits);
      await round(fixture, 2);
      assert.deepEqual(await orphans(fixture), []);
    });
  }

  it('are deleted when no client has them open', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    const b = await fixture.client();
    const ino = await unlinked(a, 'f');
    assert.deepEqual(await orphans(fixture), [ino]);
    await round(fixture);
    assert.deepEqual([a.queries, b.queries], [[[ino]], [[ino]]]);
    assert.deepEqual(await orphans(fixture), []);
    assert.equal(fixture.server.stats().orphansReaped, 1);
    assert.equal(
      fixture.server.stats().leases,
      1,
      'the lease on the directory remains; the one on the file is gone with it',
    );
    assert.equal((await a.ask({ $case: 'getAttr', value: { ino } }, 'error')).errno, 116);
    await round(fixture, 4);
    assert.equal(a.queries.length, 1, 'no inode is left to ask about');
  });

  it('stay while another client has them open, and are deleted after its close', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    const b = await fixture.client();
    const held = await unlinked(a, 'held');
    const free = await unlinked(a, 'free');
    b.openInodes = new Set([held]);
    await round(fixture, 6);
    assert.deepEqual(await orphans(fixture), [held]);
    assert.ok(b.queries.length >= 2, 'the leader asks about it again');
    assert.ok(!b.queries.slice(1).flat().includes(free));
    b.openInodes.clear();
    await fixture.timers.advance(ORPHAN_RETRY_MS_MAX);
    assert.deepEqual(await orphans(fixture), []);
  });

  it('are queried and deleted in one batch', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    const inos = [];
    for (let i = 0; i < 50; i++) inos.push(await unlinked(a, `f${i}`));
    const before = fixture.replica.proposed.length;
    await round(fixture);
    assert.deepEqual(a.queries, [inos]);
    assert.equal(fixture.replica.proposed.length, before + 1, 'and deleted with one command');
    assert.deepEqual(await orphans(fixture), []);
  });

  it('with many chunks are deleted in limited steps', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    const ino = inoOf(await a.commit([mkfile(ROOT, 'big')]));
    const extents = Array.from({ length: 200 }, (_, i) => inline(i * CHUNK, 'x'));
    await a.commit([write(ino, extents)]);
    await a.commit([unlink(ROOT, 'big')]);
    const before = fixture.replica.proposed.length;
    await round(fixture);
    const reaps = fixture.replica.proposed.slice(before).map((command) => command.body);
    assert.deepEqual(
      reaps,
      Array.from({ length: 2 }, () => ({
        $case: 'reapOrphans',
        value: { inos: [ino], chunksMax: 128, extentsMax: 2_048 },
      })),
    );
    assert.deepEqual(await orphans(fixture), []);
  });

  it('wait for a disconnected session until it returns', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    const b = await fixture.client();
    const ino = await unlinked(a, 'f');
    b.break();
    await round(fixture, 3);
    assert.deepEqual(await orphans(fixture), [ino]);
    await fixture.stub().hello(b.session);
    await round(fixture);
    assert.deepEqual(await orphans(fixture), []);
    assert.deepEqual(a.queries, [[ino]], 'its first answer counts');
  });

  it('are deleted although one session or another is always absent', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    let [absent, present] = [await fixture.client(), await fixture.client()];
    absent.break();
    for (let i = 0; i < 4; i++) {
      const ino = await unlinked(a, `f${i}`);
      await round(fixture);
      assert.deepEqual(await orphans(fixture), [ino]);
      present.break();
      const back = fixture.stub();
      await back.hello(absent.session);
      [absent, present] = [present, back];
      await round(fixture);
      assert.deepEqual(await orphans(fixture), []);
    }
  });

  it('are asked about again if they had a name while a session was absent', async () => {
    const fixture = await leaderFixture();
    const [a, b, c] = [await fixture.client(), await fixture.client(), await fixture.client()];
    const ino = inoOf(await a.commit([mktemp(ROOT)]));
    a.break();
    await round(fixture, 2);
    assert.deepEqual(b.queries, [[ino]]);
    await c.commit([link(ino, ROOT, 'f')]);
    b.openInodes = new Set([ino]);
    await c.commit([unlink(ROOT, 'f')]);
    await fixture.stub().hello(a.session);
    await round(fixture, 4);
    assert.deepEqual(await orphans(fixture), [ino]);
  });

  it('stay if they are opened by a new name, which they lose just after the answers', async () => {
    const fixture = await leaderFixture();
    const [a, b, late] = [await fixture.client(), await fixture.client(), await fixture.client()];
    const ino = inoOf(await a.commit([mktemp(ROOT)]));
    await a.commit([link(ino, ROOT, 'f')]);
    late.break();
    await round(fixture);
    b.openInodes = new Set([ino]);
    await fixture.stub().hello(late.session);
    fixture.replica.hold();
    const removed = a.commit([unlink(ROOT, 'f')]);
    await turn();
    await round(fixture);
    fixture.replica.release();
    await removed;
    await round(fixture, 2);
    assert.deepEqual(await orphans(fixture), [ino]);
    b.openInodes.clear();
    await fixture.timers.advance(ORPHAN_RETRY_MS_MAX);
    assert.deepEqual(await orphans(fixture), []);
  });

  it('wait for a disconnected session until it expires', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    const b = await fixture.client();
    const ino = await unlinked(a, 'f');
    b.break();
    for (let ms = 0; ms < SESSION_TTL_MS - SESSION_SWEEP_INTERVAL_MS; ms += 1000) {
      await fixture.timers.advance(1000);
      await a.ping();
    }
    assert.deepEqual(await orphans(fixture), [ino]);
    await fixture.timers.advance(3 * SESSION_SWEEP_INTERVAL_MS);
    assert.deepEqual(await orphans(fixture), []);
  });

  it('stay if a client disconnects during the query or does not answer', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    const b = await fixture.client();
    b.openInodes = undefined;
    const ino = await unlinked(a, 'f');
    await round(fixture);
    assert.equal(b.queries.length, 1);
    await fixture.timers.advance(ORPHAN_QUERY_TIMEOUT_MS + ORPHAN_ROUND_INTERVAL_MS);
    assert.equal(b.queries.length, 2);
    b.break();
    await turn();
    await round(fixture, 2);
    assert.deepEqual(await orphans(fixture), [ino]);
  });

  it('are found by a new leader', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    const ino = await unlinked(a, 'f');
    fixture.replica.becomeFollower();
    fixture.replica.becomeLeader();
    await turn();
    await round(fixture, 2);
    assert.deepEqual(await orphans(fixture), [ino], 'the session of the client has not returned');
    const again = fixture.stub();
    await again.hello(a.session);
    again.openInodes = new Set([ino]);
    await round(fixture, 2);
    assert.deepEqual(await orphans(fixture), [ino]);
    again.openInodes.clear();
    await fixture.timers.advance(ORPHAN_RETRY_MS_MAX);
    assert.deepEqual(await orphans(fixture), []);
  });

  it('are found by a later scan if they overflow the queue during one', async () => {
    const fixture = await leaderFixture();
    const { replica, timers, logger } = fixture;
    // The reaper of the server has no answer from this client, so only the one below deletes.
    const a = await fixture.client();
    a.openInodes = undefined;
    let late = 2;
    const reaper = new OrphanReaper(
      {
        replica,
        timers,
        logger,
        signal: new AbortController().signal,
        sessions: { loaded: true, values: () => [] },
        listOrphans: async () => {
          const found = await orphans(fixture);
          for (; late > 0; late--) reaper.add(await unlinked(a, 'f'));
          return found;
        },
        onReaped: () => {},
        hasRoom: () => true,
      },
      { queueMax: 1 },
    );
    reaper.start();
    await round(fixture, 4);
    assert.deepEqual([reaper.reaped, await orphans(fixture)], [2, []]);
  });

  it('are retried after a failure', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    const ino = await unlinked(a, 'f');
    fixture.replica.overloaded = true;
    await round(fixture);
    assert.deepEqual(await orphans(fixture), [ino]);
    fixture.replica.overloaded = false;
    await round(fixture);
    assert.deepEqual(await orphans(fixture), []);
    assert.deepEqual(
      fixture.logger.lines.filter((line) => line.level !== 'info'),
      [],
    );
  });

  it('are deleted when no session exists', async () => {
    const fixture = await leaderFixture();
    const a = await fixture.client();
    await unlinked(a, 'f');
    a.break();
    await fixture.timers.advance(SESSION_TTL_MS + 3 * SESSION_SWEEP_INTERVAL_MS);
    assert.deepEqual(await orphans(fixture), []);
  });
});

describe('OrphanQueue', () => {
  it('accepts no more inodes than its limit, and reports it', () => {
    const queue = new OrphanQueue(4);
    assert.deepEqual(
      [1, 2, 3, 4, 5].map((ino) => queue.add(ino)),
      [true, true, true, true, false],
    );
    assert.equal(queue.add(4), true, 'the inode is already in the queue');
    assert.equal(queue.hasRoom, false);
    for (const ino of queue.due(0, 2)) queue.done(ino);
    assert.equal(queue.hasRoom, true);
    assert.deepEqual(queue.due(0, 10), [3, 4]);
  });

  it('asks about an open inode again after growing pauses, up to a limit', () => {
    const queue = new OrphanQueue();
    queue.add(1);
    const pauses: number[] = [];
    for (let now = 0; pauses.length < 8; now++) {
      if (queue.due(now, 1).length === 0) continue;
      pauses.push(now);
      queue.retryLater(1, now);
    }
    const gaps = pauses.slice(1).map((at, i) => at - pauses[i]!);
    assert.deepEqual(gaps, [500, 1000, 2000, 4000, 8000, 8000, 8000]);
  });
});
