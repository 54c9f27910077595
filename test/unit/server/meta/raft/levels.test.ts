import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ServerId } from '../../../../../src/base/ids.ts';
import { identityOf } from '../../../../../src/core/namespace/identity.ts';
import { LEVEL_MAX, LEVEL_MIN, levelOf } from '../../../../../src/core/namespace/level.ts';
import { readCluster } from '../../../../../src/core/namespace/read.ts';
import { Command, NoteReads } from '../../../../../src/gen/ringfs/v1/namespace.ts';
import { raiseLevel } from '../../../../../src/server/meta/admin/raise-level.ts';
import { forceSingleMember } from '../../../../../src/server/meta/maintenance/force-single.ts';
import { proposeCommand } from '../../../../../src/server/meta/replica/propose.ts';
import type { Replica } from '../../../../../src/server/meta/replica/replica.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';
import { makeClustersAt } from '../../../../support/raft/old-level.ts';
import { openSessionCommand, ReplicaCluster } from '../../../../support/raft/replica-cluster.ts';

/** Three servers that begin at `level`, and are restarted with another release. */
async function started(level: number) {
  const levels = new Map<string, number>();
  const storages = new Map<string, MemoryMetaStorage>();
  const storage = async (id: string) =>
    storages.get(id) ?? storages.set(id, new MemoryMetaStorage()).get(id)!;
  const cluster = new ReplicaCluster({ storage, levelMax: (id) => levels.get(id) ?? level });
  await cluster.startAll();
  await cluster.elect();
  await cluster.untilCaughtUp();
  const install = async (id: ServerId, levelMax: number) => {
    if (cluster.replicas.has(id)) await cluster.stop(id);
    levels.set(id, levelMax);
    await cluster.start(id);
  };
  const upgrade = async (force = false, nodes: { id: string; levelMax?: number }[] = []) => {
    const replica = await cluster.elect();
    await pass(1000);
    return await cluster.during(
      raiseLevel({ replica, blockNodes: async () => nodes, sessions: () => [] }, { dryRun: false, force }),
      'an upgrade',
    );
  };
  const pass = async (ms: number) => {
    const end = cluster.timers.nowMs() + ms;
    await cluster.until(() => cluster.timers.nowMs() >= end, 'time passes');
  };
  return { cluster, storages, install, upgrade, pass };
}

const rowOf = async (replica: Replica) => (await readCluster(replica.state))!;
const [s1, s2, s3] = ['s1', 's2', 's3'] as ServerId[] as [ServerId, ServerId, ServerId];

describe('the cluster level', () => {
  it('is the highest one in a new cluster, which has a random identity', async () => {
    const { cluster } = await started(LEVEL_MAX);
    const row = await rowOf(cluster.get(s2));
    assert.equal(levelOf(row), LEVEL_MAX);
    assert.match(identityOf(row), /^[0-9a-f]{32}$/);
    const first = await (await cluster.get(s1).capture()).next();
    assert.equal(first.value?.body?.value.level, LEVEL_MAX, 'snapshots and dumps carry it');
    await cluster.stopAll();
  });

  for (const level of [1, 5]) {
    it(`rises from ${level} to that of the last release before a leader serves`, async (t) => {
      makeClustersAt(t, level);
      const { cluster, install } = await started(LEVEL_MAX);
      const before = await rowOf(cluster.get(s1));
      assert.equal(levelOf(before), level);
      for (const id of [s1, s2, s3]) await cluster.stop(id);
      for (const id of [s1, s2]) await install(id, LEVEL_MAX);
      await install(s3, LEVEL_MIN);
      const row = await rowOf(await cluster.elect());
      assert.deepEqual([levelOf(row), identityOf(row)], [LEVEL_MIN, identityOf(before)]);
      await cluster.untilCaughtUp();
      assert.equal(levelOf(await rowOf(cluster.get(s3))), LEVEL_MIN);
      await cluster.stopAll();
    });
  }

  it('does not rise beside a majority before 0.4.0, which is named', async (t) => {
    makeClustersAt(t, 5);
    const { cluster, install, pass } = await started(LEVEL_MAX);
    for (const id of [s1, s2, s3]) await cluster.stop(id);
    await install(s1, LEVEL_MAX);
    for (const id of [s2, s3]) await install(id, 5);
    await pass(3000);
    assert.match(cluster.get(s1).health().detail, /s\d runs a RingFS before 0\.4\.0.*upgrade it/);
    assert.equal(levelOf(await rowOf(cluster.get(s1))), 5);
    await cluster.stopAll();
  });

  it('is raised only on request, when all servers know the new one, and keeps the identity', async () => {
    const { cluster, install, upgrade } = await started(LEVEL_MIN);
    const before = await rowOf(cluster.get(s1));
    assert.equal(levelOf(before), LEVEL_MIN);
    for (const id of [s1, s2]) await install(id, LEVEL_MAX);
    await cluster.stop(s3);
    await cluster.elect();
    await install(s3, LEVEL_MIN);
    assert.deepEqual(await upgrade(true), {
      $case: 'refused',
      value: 'level 7 is unknown to the RingFS on s3',
    });
    await install(s3, LEVEL_MAX);
    assert.equal((await upgrade(true, [{ id: 'b1', levelMax: LEVEL_MIN }])).$case, 'refused');
    assert.equal((await upgrade(false, [{ id: 'b1' }])).$case, 'retry');
    const early = proposeCommand(cluster.leader()!, {
      $case: 'noteReads',
      value: NoteReads.decode(new Uint8Array()),
    });
    assert.equal((await cluster.during(early, 'a command')).outcome.result.body?.$case, 'rejected');
    assert.deepEqual(await rowOf(cluster.leader()!), before);
    assert.equal((await upgrade()).$case, 'levels');
    await cluster.untilCaughtUp();
    for (const replica of cluster.replicas.values()) {
      const row = await rowOf(replica);
      assert.deepEqual([levelOf(row), identityOf(row)], [LEVEL_MAX, identityOf(before)]);
    }
    await cluster.stopAll();
  });

  it('leaves out a server that was down at a forced upgrade, until it is upgraded too', async () => {
    const { cluster, install, upgrade, pass } = await started(LEVEL_MIN);
    await cluster.stop(s3);
    for (const id of [s1, s2]) await install(id, LEVEL_MAX);
    assert.equal((await upgrade()).$case, 'retry');
    assert.equal((await upgrade(true)).$case, 'levels');
    await install(s3, LEVEL_MIN);
    await pass(2000);
    assert.match(cluster.leader()!.health().detail, /s3 runs a RingFS that does not know cluster level 7/);
    assert.equal(levelOf(await rowOf(cluster.get(s3))), LEVEL_MIN);
    await install(s3, LEVEL_MAX);
    await cluster.untilCaughtUp();
    assert.equal(cluster.leader()!.health().status, 'ok');
    await cluster.stopAll();
  });

  for (const [what, entry] of [
    ['a command', Uint8Array.of(0xfa, 0x07, 0)],
    ['cluster level 99', Command.encode({ body: { $case: 'raiseLevel', value: { level: 99 } } }).finish()],
  ] as const) {
    it(`stops a replica at ${what} that it does not know`, async () => {
      const { cluster } = await started(LEVEL_MAX);
      const leader = cluster.leader()!;
      const index = leader.appliedIndex();
      leader.propose(entry).catch(() => undefined);
      await cluster.until(() => cluster.failures.length > 0, 'a replica stops');
      assert.ok(cluster.failures[0]!.reason.includes(`has ${what} that this RingFS does not know`));
      for (const replica of cluster.replicas.values()) assert.equal(replica.appliedIndex(), index);
      await cluster.stopAll();
    });
  }
});

describe('the servers of before a forced recovery', () => {
  it('cannot take the recovered one back, and it says so', async () => {
    const { cluster, storages, pass } = await started(LEVEL_MAX);
    await cluster.stop(s3);
    for (let n = 0; n < 5; n++) {
      await cluster.during((await cluster.elect()).propose(openSessionCommand(n)), 'a session');
    }
    await forceSingleMember(storages.get(s3)!, cluster.logger, { id: 'e1', nextIno: 0 });
    const recovered = await cluster.start(s3);
    await pass(4000);
    assert.ok(recovered.isLeader());
    assert.equal((await rowOf(recovered)).epoch?.id, 'e1');
    assert.match(recovered.health().detail, /a recovery lies between/);
    for (const id of [s1, s2]) assert.equal((await rowOf(cluster.get(id))).epoch, undefined);
    await cluster.stopAll();
  });
});
