import { strict as assert } from 'node:assert';
import { afterEach, describe, it } from 'node:test';
import type { ServerId } from '../../../../../src/base/ids.ts';
import { RAFT_ELECTION_TICKS, RAFT_TICK_MS } from '../../../../../src/server/meta/limits.ts';
import { LEASE_MS } from '../../../../../src/server/meta/raft/lease-clock.ts';
import { STALL_WAIT_MS_MAX } from '../../../../../src/server/meta/raft/stall-watch.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';
import { openSessionCommand, ReplicaCluster } from '../../../../support/raft/replica-cluster.ts';

const ELECTION_MS_MAX = 2 * RAFT_ELECTION_TICKS * RAFT_TICK_MS;

let cluster: ReplicaCluster;

async function start(servers = 3) {
  const ids = Array.from({ length: servers }, (_, at) => `s${at + 1}`);
  cluster = new ReplicaCluster({ ids, storage: async () => new MemoryMetaStorage() });
  await cluster.startAll();
  const leader = await cluster.elect();
  await cluster.untilCaughtUp();
  await cluster.wait(200);
  const followers = cluster.followers().map(({ id }) => id);
  const { term } = leader.status();
  // The election may need several rounds, so only its beginning has a time limit.
  const isDeposed = (): boolean => followers.every((id) => cluster.get(id).status().term > term);
  return { leader, followers, isDeposed };
}

async function stall(ids: readonly ServerId[], ms: number): Promise<void> {
  for (const id of ids) cluster.network.pause(id);
  await cluster.wait(ms);
  for (const id of ids) cluster.network.resume(id);
}

describe('Raft driver beside stalled servers', () => {
  afterEach(async () => {
    for (const id of cluster.ids) cluster.network.resume(id);
    await cluster.stopAll();
    assert.equal(cluster.network.openProbes.size, 0);
  });

  for (const servers of [3, 5]) {
    it(`keeps its leader, whichever of ${servers} servers stall`, async () => {
      const { leader, followers } = await start(servers);
      const roles = [...cluster.roles];
      let commits = 0;
      for (let count = 0; count < servers; count++) {
        for (const ids of [followers.slice(0, count), [leader.id, ...followers.slice(0, count)]]) {
          await stall(ids, STALL_WAIT_MS_MAX);
          await cluster.wait(2 * STALL_WAIT_MS_MAX);
          assert.deepEqual(cluster.roles, roles, ids.join());
          assert.equal(cluster.network.openProbes.size, 0);
          await cluster.during(leader.propose(openSessionCommand(++commits)), 'a commit');
        }
      }
    });
  }

  it('names the stall in the logs of both sides', async () => {
    const { leader } = await start();
    await stall([leader.id], 2_000);
    const lines = JSON.stringify(cluster.logger.lines);
    assert.equal(lines.split(`"stalled":["${leader.id}"]`).length - 1, 2);
    assert.match(lines, /"stalledMs":(19\d\d|2000)\b/);
  });

  it('has no lease while it waits for its quorum, and then steps down', async () => {
    const { leader, followers } = await start();
    for (const id of followers) cluster.network.pause(id);
    await cluster.wait(LEASE_MS);
    assert(leader.isLeader() && !leader.leaseValid());
    await cluster.wait(STALL_WAIT_MS_MAX + LEASE_MS);
    assert(!leader.isLeader());
  });

  it('does not wait for a stalled follower that would make no quorum', async () => {
    const { leader, followers } = await start(5);
    cluster.network.pause(followers[0]!);
    for (const id of followers.slice(1)) await cluster.stop(id);
    await cluster.wait(ELECTION_MS_MAX);
    assert(!leader.isLeader());
  });

  it('replaces a leader that hangs for good', async () => {
    const { leader, isDeposed } = await start();
    await stall([leader.id], STALL_WAIT_MS_MAX + ELECTION_MS_MAX);
    assert(isDeposed());
  });

  it('replaces a leader that keeps stalling', async () => {
    const { leader, isDeposed } = await start();
    for (let round = 0; round < 4; round++) {
      await stall([leader.id], 2_000);
      await cluster.wait(500);
    }
    assert(isDeposed());
  });

  const faults: Record<string, (id: ServerId) => unknown> = {
    'has died': (id) => cluster.abandon(id),
    'is cut off': (id) => cluster.network.isolate(id),
    'runs and is silent': (id) => (cluster.network.filter = ({ from }) => from !== id),
  };
  for (const [what, cause] of Object.entries(faults)) {
    it(`does not wait for a leader that ${what}`, async () => {
      const { leader, isDeposed } = await start();
      cause(leader.id);
      await cluster.wait(ELECTION_MS_MAX);
      assert(isDeposed());
    });
  }
});
