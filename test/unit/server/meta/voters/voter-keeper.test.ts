import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { ServerId } from '../../../../../src/base/ids.ts';
import { LOST_AFTER_MS } from '../../../../../src/core/voters/conditions.ts';
import { BlockNodeState } from '../../../../../src/gen/ringfs/v1/meta.ts';
import { BlockNodeInfo } from '../../../../../src/gen/ringfs/v1/namespace.ts';
import { type MemberChange, MemberChangeLaterError } from '../../../../../src/server/meta/raft/membership.ts';
import { proposeOrFail } from '../../../../../src/server/meta/replica/propose.ts';
import { VoterKeeper } from '../../../../../src/server/meta/voters/voter-keeper.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';
import { openSessionCommand, ReplicaCluster } from '../../../../support/raft/replica-cluster.ts';

const NONE = new Uint8Array();

/** A cluster that s1 has begun, with real replicas in virtual time. */
async function site(t: TestContext, domains: Readonly<Record<string, string>> = {}) {
  const disks = new Map<string, MemoryMetaStorage>();
  const storage = async (id: string): Promise<MemoryMetaStorage> =>
    disks.set(id, disks.get(id) ?? new MemoryMetaStorage()).get(id)!;
  const servers = new ReplicaCluster({ ids: ['s1'], storage });
  const keepers = new Map<string, VoterKeeper>();
  const nodes = async (): Promise<BlockNodeState[]> =>
    Object.entries(domains).map(([id, domain]) => ({
      ...BlockNodeState.decode(NONE),
      info: { ...BlockNodeInfo.decode(NONE), id, domain },
    }));
  t.after(() => servers.stopAll());

  async function start(name: string): Promise<void> {
    const id = name as ServerId;
    const replica = await servers.create(id);
    keepers.set(id, new VoterKeeper({ replica, timers: servers.timers, logger: servers.logger, nodes }));
    await replica.start();
    servers.replicas.set(id, replica);
    servers.network.attach(id, replica);
  }

  /** Repeats the request, as the commands do. */
  async function change(wanted: MemberChange): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await servers.during(keepers.get((await servers.elect()).id)!.changeMembers(wanted), wanted.$case);
        return;
      } catch (error) {
        if (!(error instanceof MemberChangeLaterError) || attempt === 100) throw error;
        await servers.wait(200);
      }
    }
  }

  async function join(...ids: string[]): Promise<void> {
    for (const id of ids) {
      await start(id);
      await change({ $case: 'add', value: { id, address: `${id}:1`, learner: true } });
    }
  }

  async function setGoal(goal: number): Promise<void> {
    const leader = await servers.elect();
    await servers.during(
      proposeOrFail(leader, { $case: 'setVotersGoal', value: { goal, onlyIfUnset: false } }),
      'the goal',
    );
    keepers.get(leader.id)!.wake();
  }

  const voters = (): string => servers.leader()?.status().voters.join(' ') ?? '';
  const untilVoters = (wanted: string): Promise<void> => servers.until(() => voters() === wanted, wanted);
  await start('s1');
  return { servers, start, change, join, setGoal, voters, untilVoters };
}

describe('the keeper of the voters', () => {
  it('changes nothing without a goal, and follows the goal up and down', async (t) => {
    const { servers, join, setGoal, voters, untilVoters } = await site(t);
    await join('s2', 's3', 's4', 's5');
    await servers.wait(5_000);
    assert.equal(voters(), 's1');
    await setGoal(5);
    await untilVoters('s1 s2 s3 s4 s5');
    await setGoal(3);
    await untilVoters('s1 s2 s3');
  });

  it('gives no vote to a second server, nor counts one that does not run, and prefers other domains', async (t) => {
    const { servers, change, join, setGoal, voters, untilVoters } = await site(t, {
      s1: 'a',
      s2: 'a',
      s4: 'b',
      s5: 'c',
    });
    await setGoal(3);
    await join('s2');
    await change({ $case: 'add', value: { id: 's3', address: 's3:1', learner: false } });
    await servers.wait(5_000);
    assert.equal(voters(), 's1');
    await setGoal(0);
    await join('s4', 's5');
    await setGoal(3);
    await untilVoters('s1 s4 s5');
  });

  it('replaces a lost voter after a minute, which then returns as a spare', async (t) => {
    const { servers, start, join, setGoal, voters, untilVoters } = await site(t);
    await join('s2', 's3', 's4');
    await setGoal(3);
    await untilVoters('s1 s2 s3');
    await servers.untilCaughtUp();
    await servers.stop('s1' as ServerId);
    for (const part of [0.45, 0.45]) await servers.wait(part * LOST_AFTER_MS);
    assert.equal(voters(), 's1 s2 s3');
    await untilVoters('s2 s3 s4');
    await start('s1');
    await servers.until(() => servers.get('s1' as ServerId).status().role === 'learner', 's1 knows');
    await servers.stop((await servers.elect()).id);
    await servers.during((await servers.elect()).propose(openSessionCommand(1)), 'a commit');
  });

  it('lets the only voter hand over to the only spare, which then goes on alone', async (t) => {
    const { servers, start, change, join, setGoal, voters } = await site(t);
    await setGoal(3);
    await join('s2');
    await change({ $case: 'remove', value: { id: 's1', force: false } });
    await servers.stopAll();
    await start('s2');
    await servers.during((await servers.elect()).propose(openSessionCommand(1)), 'a commit');
    assert.equal(voters(), 's2');
  });
});
