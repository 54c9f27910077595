import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { ServerId } from '../../../../../src/base/ids.ts';
import { RaftMessageType } from '../../../../../src/gen/ringfs/v1/raft.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';
import { openSessionCommand, ReplicaCluster } from '../../../../support/raft/replica-cluster.ts';

const [S1, S2, S3, S4] = ['s1', 's2', 's3', 's4'] as [ServerId, ServerId, ServerId, ServerId];

async function started(t: TestContext, ids = [S1, S2, S3]) {
  const disks = new Map<string, MemoryMetaStorage>();
  const storage = async (id: ServerId): Promise<MemoryMetaStorage> =>
    disks.get(id) ?? disks.set(id, new MemoryMetaStorage()).get(id)!;
  const cluster = new ReplicaCluster({ ids, storage });
  t.after(() => cluster.stopAll());
  await cluster.startAll();
  let commands = 0;
  const commit = async (): Promise<void> => {
    await cluster.during((await cluster.elect()).propose(openSessionCommand(++commands)), 'a commit');
  };
  const add = async (id: ServerId, learner: boolean): Promise<void> => {
    await cluster.start(id);
    const change = { $case: 'add', value: { id, address: `${id}:1`, learner } } as const;
    await cluster.during((await cluster.elect()).changeMembers(change), 'a new member');
    await cluster.until(
      () => cluster.get(id).status().role === (learner ? 'learner' : 'follower'),
      'its role',
    );
    await cluster.untilCaughtUp();
  };
  await commit();
  await cluster.untilCaughtUp();
  return { cluster, disks, commit, add };
}

describe('a server at a new address', () => {
  async function move(cluster: ReplicaCluster, addresses: Readonly<Record<string, string>>): Promise<void> {
    const ids = Object.keys(addresses) as ServerId[];
    for (const id of ids) await cluster.stop(id);
    for (const id of ids) cluster.network.moved.set(id, addresses[id]!);
    for (const id of ids) await cluster.start(id);
  }

  /** Waits until the leader reaches all members, and the configuration has their addresses. */
  async function followed(cluster: ReplicaCluster, moves: number): Promise<void> {
    const recorded = (): number =>
      cluster.logger.lines.filter(({ message }) => message === 'a member has moved to another address')
        .length;
    const known = (): boolean =>
      [...cluster.replicas.values()].every((replica) =>
        replica.members().every(({ id, address }) => address === cluster.network.addressOf(id)),
      );
    await cluster.until(
      () => known() && recorded() >= moves && cluster.leader() !== undefined,
      'the new addresses',
    );
    await cluster.untilCaughtUp();
    assert.equal(recorded(), moves);
  }

  it('is followed, also after all servers restart with their old --peers', async (t) => {
    const { cluster, commit } = await started(t);
    // After three moves, no address of --peers is right.
    for (const [i, id] of [S1, S2, S3].entries()) {
      await move(cluster, { [id]: `new-${id}:1` });
      await followed(cluster, i + 1);
    }
    await cluster.stopAll();
    await cluster.startAll();
    await commit();
    await followed(cluster, 3);
  });

  it('stays a learner, although it never asks for a vote', async (t) => {
    const { cluster, add } = await started(t);
    await add(S4, true);
    await move(cluster, { s4: 'new:1' });
    await followed(cluster, 1);
    assert.deepEqual(cluster.leader()?.status().learners, [S4]);
  });

  it('may take the address of another one, while the third keeps its old --peers', async (t) => {
    const { cluster } = await started(t);
    cluster.peers.set(S1, 's2:1').set(S2, 's1:1');
    await move(cluster, { s1: 's2:1', s2: 's1:1' });
    await followed(cluster, 2);
  });

  it('is found through new --peers when all have moved at once', async (t) => {
    const { cluster } = await started(t);
    const addresses = { s1: 'a:1', s2: 'b:1', s3: 'c:1' };
    for (const [id, address] of Object.entries(addresses)) cluster.peers.set(id, address);
    await move(cluster, addresses);
    await followed(cluster, 3);
  });
});

describe('a server that starts from an older copy of its data', () => {
  it('says so, counts as lagging, and catches up', async (t) => {
    const { cluster, disks, commit } = await started(t);
    const { id } = cluster.followers()[0]!;
    const image = disks.get(id)!.image();
    await commit();
    await cluster.untilCaughtUp();
    await cluster.stop(id);
    disks.set(id, image);
    cluster.network.filter = ({ type, to }) => type !== RaftMessageType.APPEND || to !== id;
    const replica = await cluster.start(id);
    const lagMs = (): number =>
      cluster
        .leader()
        ?.status()
        .peers.find((peer) => peer.id === id)?.lagMs ?? 0;
    await cluster.until(() => lagMs() > 3_000, 'a lag');
    assert.match(replica.health().detail, /started from an older copy of its data/);
    const warnings = cluster.logger.lines.filter(({ level }) => level === 'warn');
    assert.equal(
      warnings.filter(({ message }) => /older copy/.test(message)).length,
      2,
      'by it and its leader',
    );
    cluster.network.filter = () => true;
    await cluster.untilCaughtUp();
    await cluster.until(() => lagMs() < 500, 'no lag');
    assert.deepEqual([replica.health().status, replica.status().lostEntries?.regained], ['ok', true]);
  });

  it('stops if it was the only voter then', async (t) => {
    const { cluster, disks, commit, add } = await started(t, [S1]);
    const image = disks.get(S1)!.image();
    await add(S2, false);
    await add(S3, false);
    await cluster.stop(S1);
    await commit();
    disks.set(S1, image);
    const replica = await cluster.start(S1);
    await cluster.until(() => replica.health().status !== 'ok', 'its stop');
    assert.match(
      replica.health().detail,
      /older copy of its data, in which it is the only voter, but s2 leads/,
    );
    assert.equal(replica.isLeader(), false);
    await commit();
  });
});
