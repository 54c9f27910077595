import { strict as assert } from 'node:assert';
import { describe, it } from 'node:test';
import { deferred } from '../../../../../src/base/async.ts';
import { getOrInsert } from '../../../../../src/base/get-or-insert.ts';
import type { ServerId } from '../../../../../src/base/ids.ts';
import { listSessions } from '../../../../../src/core/namespace/read.ts';
import type { SnapshotPart } from '../../../../../src/gen/ringfs/v1/raft.ts';
import { LEASE_MS } from '../../../../../src/server/meta/raft/lease-clock.ts';
import { DISK_WAIT_MS_MAX } from '../../../../../src/server/meta/raft/ready-loop.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';
import { openSessionCommand, ReplicaCluster } from '../../../../support/raft/replica-cluster.ts';

/** Three replicas with a leader. `stall` holds the writes of some until its result is called. */
async function start() {
  const disks = new Map<ServerId, MemoryMetaStorage>();
  const cluster = new ReplicaCluster({
    storage: async (id) => getOrInsert(disks, id, () => new MemoryMetaStorage()),
  });
  await cluster.startAll();
  const leader = await cluster.elect();
  await cluster.untilCaughtUp();
  await cluster.wait(200);
  const stall = (ids: readonly ServerId[]): (() => void) => {
    const end = deferred();
    for (const id of ids) cluster.stalls.set(id, end.promise);
    return () => {
      cluster.stalls.clear();
      end.resolve();
    };
  };
  return { cluster, leader, disks, stall };
}

describe('Raft driver on a slow disk', () => {
  const slow = {
    'the leader': (_: readonly ServerId[], leader: ServerId) => [leader],
    'both followers': (all: readonly ServerId[], leader: ServerId) => all.filter((id) => id !== leader),
    'all servers': (all: readonly ServerId[]) => all,
  };
  for (const [who, choose] of Object.entries(slow)) {
    it(`keeps leader and lease during a long write of ${who}`, async () => {
      const { cluster, leader, stall } = await start();
      const roles = [...cluster.roles];
      const resume = stall(choose(cluster.ids, leader.id));
      let answered = false;
      const proposal = leader.propose(openSessionCommand(1)).then(() => (answered = true));
      const endMs = cluster.timers.nowMs() + DISK_WAIT_MS_MAX - 100;
      await cluster.until(() => !leader.leaseValid() || cluster.timers.nowMs() >= endMs, 'the end');
      assert(leader.leaseValid());
      assert(!answered, 'the commit waits for the disks');
      resume();
      await cluster.during(proposal, 'the commit');
      assert.deepEqual(cluster.roles, roles);
      await cluster.stopAll();
    });
  }

  it('resigns to the chosen follower while its write hangs, sooner than an election', async () => {
    const { cluster, leader, stall } = await start();
    const resume = stall([leader.id]);
    const lost = assert.rejects(leader.propose(openSessionCommand(1)), { name: 'ProposalLostError' });
    await cluster.wait(300);
    assert(leader.logWaitMs() >= 290);
    const [successor, sinceMs] = [cluster.followers()[1]!, cluster.timers.nowMs()];
    leader.resign(successor.id);
    assert(!leader.isLeader() && !leader.leaseValid());
    await lost;
    assert.equal(await cluster.elect(), successor);
    assert(cluster.timers.nowMs() - sinceMs < LEASE_MS);
    resume();
    await cluster.untilCaughtUp();
    await cluster.stopAll();
  });

  it('stops serving once it has lost its quorum, although its write still hangs', async () => {
    const { cluster, leader, stall } = await start();
    const resume = stall([leader.id]);
    const lost = assert.rejects(leader.propose(openSessionCommand(1)), { name: 'ProposalLostError' });
    await cluster.until(() => !leader.isLeader(), 'the end of the lead');
    await lost;
    resume();
    await cluster.stopAll();
  });

  it('leaves elections to the others while it abstains, unless all do', async () => {
    const { cluster } = await start();
    for (let round = 0; round < 6; round++) {
      const { id } = await cluster.elect();
      const [faulty, sound] = round % 2 === 0 ? cluster.followers() : cluster.followers().reverse();
      faulty!.abstain(true);
      sound!.abstain(round === 5);
      await cluster.stop(id);
      const next = await cluster.elect();
      if (round < 5) assert.equal(next, sound);
      await cluster.start(id);
      await cluster.untilCaughtUp();
    }
    await cluster.stopAll();
  });

  it('answers reads of the last commits without a write of the state', async () => {
    const { cluster, leader, disks } = await start();
    const stored = disks.get(leader.id)!.stateRows!.dumpSync();
    for (let count = 1; count <= 10; count++) {
      await cluster.during(leader.propose(openSessionCommand(count)), 'a commit');
      await leader.readBarrier();
      assert.equal((await listSessions(leader.state)).length, count);
    }
    assert.deepEqual(disks.get(leader.id)!.stateRows!.dumpSync(), stored);
    const dump = await leader.capture();
    const { body } = (await dump.next()).value as SnapshotPart;
    await dump.return?.();
    assert.equal(body?.$case === 'header' && body.value.meta?.index, leader.appliedIndex());
    await cluster.stopAll();
  });

  it('lets a follower block on its disk only while the quorum does not need it', async () => {
    const { cluster, leader } = await start();
    const commit = (n: number) => cluster.during(leader.propose(openSessionCommand(n)), 'a commit');
    for (let n = 1; n <= 10; n++) await commit(n);
    assert(Math.max(...cluster.blockingWrites.values()) >= 9);
    assert(!cluster.blockingWrites.has(leader.id));
    await cluster.stop(cluster.followers()[0]!.id);
    await cluster.wait(LEASE_MS);
    cluster.blockingWrites.clear();
    for (let n = 11; n <= 20; n++) await commit(n);
    assert.equal(cluster.blockingWrites.size, 0);
    await cluster.stopAll();
  });

  it('replaces a leader whose write does not end', async () => {
    const { cluster, leader, stall } = await start();
    const resume = stall([leader.id]);
    const lost = assert.rejects(leader.propose(openSessionCommand(1)));
    const other = () => [...cluster.replicas.values()].find((one) => one !== leader && one.isLeader());
    await cluster.until(() => other() !== undefined, 'another leader');
    assert(!leader.leaseValid());
    await cluster.during(other()!.propose(openSessionCommand(2)), 'a commit');
    resume();
    await cluster.during(lost, 'the end of the first proposal');
    await cluster.stopAll();
  });
});
