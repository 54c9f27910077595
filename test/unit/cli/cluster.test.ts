import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type ClusterCalls, ClusterClient } from '../../../src/admin/cluster-client.ts';
import { addVoter, checkAddition } from '../../../src/admin/members.ts';
import { type ChangeMembersReply, RaftStatus, ServerStatus } from '../../../src/gen/ringfs/v1/admin.ts';
import { CallDenied } from '../../../src/io/grpc/admin-client.ts';
import { CliError } from '../../../src/text/cli-error.ts';

type Change = Parameters<ClusterCalls['changeMembers']>[1];

const NO_STATUS = ServerStatus.decode(new Uint8Array(0));
const NO_RAFT = RaftStatus.decode(new Uint8Array(0));

/** A cluster of three servers for a ClusterClient. Time passes only during sleeps. */
class FakeCluster implements ClusterCalls {
  leader: string | undefined = 's1';
  voters = ['s1', 's2', 's3'];
  learners: string[] = [];
  commitIndex = 100;
  reachable = new Set(['h1:1', 'h2:1', 'h3:1']);
  readonly asked: string[] = [];
  onChange: (change: Change) => ChangeMembersReply = () => ({ result: undefined });
  onSleep: () => void = () => {};
  #nowMs = 0;

  async fetchStatus(address: string): Promise<ServerStatus> {
    if (!this.reachable.has(address)) throw new Error(`${address}: refused`);
    const id = `s${address.slice(1, 2)}`;
    const role = id === this.leader ? 'leader' : 'follower';
    const { voters, learners, commitIndex } = this;
    const peers = [...voters, ...learners].map((peer) => ({
      id: peer,
      matchIndex: 90,
      state: 'replicate',
      recentlyActive: true,
    }));
    const metaMembers = [...voters, ...learners].map((m) => ({ id: m, address: `h${m.slice(1)}:1` }));
    return {
      ...NO_STATUS,
      id,
      address,
      metaMembers,
      raft: { ...NO_RAFT, role, term: 1, lastIndex: 100, commitIndex, voters, learners, peers },
    };
  }

  async changeMembers(address: string, change: Change): Promise<ChangeMembersReply> {
    this.asked.push(address);
    return this.onChange(change);
  }

  nowMs(): number {
    return this.#nowMs;
  }

  async sleep(ms: number): Promise<void> {
    this.#nowMs += ms;
    this.onSleep();
  }
}

const remove: Change = { $case: 'remove', value: { id: 's3', force: false } };
const gone = (members: readonly { id: string }[]): boolean => members.every(({ id }) => id !== 's3');

describe('a client of the cluster’s administration', () => {
  it('finds the leader through any member, and returns its view of the members', async () => {
    const cluster = new FakeCluster();
    const members = await new ClusterClient(['h2:1'], 1_000, cluster).members();
    assert.deepEqual(members, [
      { id: 's1', address: 'h1:1', role: 'leader', behind: 0, answers: true },
      { id: 's2', address: 'h2:1', role: 'voter', behind: 10, answers: true },
      { id: 's3', address: 'h3:1', role: 'voter', behind: 10, answers: true },
    ]);
  });

  it('repeats a request at the next leader when the first is gone without an answer', async () => {
    const cluster = new FakeCluster();
    cluster.onChange = () => {
      if (cluster.leader === 's1') {
        cluster.leader = 's2';
        throw new Error('connection lost');
      }
      cluster.voters = ['s1', 's2'];
      return { result: { $case: 'done', value: { index: 5 } } };
    };
    await new ClusterClient(['h1:1', 'h2:1'], 10_000, cluster).change(remove, gone);
    assert.deepEqual(cluster.asked, ['h1:1', 'h2:1']);
  });

  it('does not repeat a change that has taken effect, even if its answer was lost', async () => {
    const cluster = new FakeCluster();
    cluster.onChange = () => {
      cluster.voters = ['s1', 's2'];
      return { result: { $case: 'retry', value: 'lost' } };
    };
    await new ClusterClient(['h1:1'], 10_000, cluster).change(remove, gone);
    assert.equal(cluster.asked.length, 1);
  });

  it('does not end a removal before the remaining members have stored its closing entry', async () => {
    const removing = (): FakeCluster => {
      const cluster = new FakeCluster();
      cluster.onChange = () => {
        cluster.voters = ['s1', 's2'];
        cluster.commitIndex = 99;
        throw new Error('deadline exceeded');
      };
      return cluster;
    };
    await assert.rejects(new ClusterClient(['h1:1'], 10_000, removing()).change(remove, gone), {
      message: /keep s3 running/,
    });
    const slow = removing();
    slow.onSleep = () => {
      if (slow.nowMs() >= 5_000) slow.commitIndex = 100;
    };
    await new ClusterClient(['h1:1'], 10_000, slow).change(remove, gone);
    assert.deepEqual([slow.nowMs(), slow.asked.length], [5_000, 1]);
  });

  it('reports a refusal at once, and a reason at its deadline', async () => {
    const cluster = new FakeCluster();
    const failure = (pattern: RegExp) => (error: unknown) =>
      error instanceof CliError && pattern.test(error.message);
    const client = () => new ClusterClient(['h1:1'], 1_000, cluster);
    cluster.onChange = () => ({ result: { $case: 'refused', value: 's3 is needed' } });
    await assert.rejects(client().change(remove, gone), failure(/s3 is needed/));
    cluster.onChange = () => ({ result: { $case: 'retry', value: 'another change is under way' } });
    await assert.rejects(client().change(remove, gone), failure(/gave up waiting: another change/));
    cluster.leader = undefined;
    await assert.rejects(client().members(), failure(/no leader/));
    cluster.reachable.clear();
    await assert.rejects(client().members(), failure(/no server answers/));
  });

  it('does not say that nothing was tried if the leader is lost during a change', async () => {
    const cluster = new FakeCluster();
    cluster.onChange = () => {
      cluster.leader = undefined;
      return { result: { $case: 'notLeader', value: { id: '', address: '' } } };
    };
    await assert.rejects(new ClusterClient(['h1:1'], 1_000, cluster).change(remove, gone), {
      message: /may have taken effect/,
    });
  });

  it('waits until a learner votes', async () => {
    const cluster = new FakeCluster();
    cluster.learners = ['s4'];
    let sleeps = 0;
    cluster.onSleep = () => {
      if (++sleeps < 30) return;
      cluster.learners = [];
      cluster.voters = ['s1', 's2', 's3', 's4'];
    };
    const behind: (number | null | undefined)[] = [];
    await new ClusterClient(['h1:1'], 60_000, cluster).wait(
      (members) => members.some(({ id, role }) => id === 's4' && role === 'voter'),
      (members) => behind.push(members.find(({ id }) => id === 's4')?.behind),
    );
    assert.deepEqual(behind, [10, 10, 10], 'now and then, not every time');
  });

  it('does not take a learner for a voter if it is removed during the wait', async () => {
    const cluster = new FakeCluster();
    cluster.learners = ['s4'];
    cluster.onSleep = () => {
      cluster.learners = [];
    };
    const added = addVoter(new ClusterClient(['h1:1'], 60_000, cluster), { id: 's4', address: 'h4:1' });
    await assert.rejects(added, { name: 'CliError', message: /s4 was removed/ });
  });

  const promotions: Record<string, ChangeMembersReply['result']> = {
    'that was added with --learner': { $case: 'done', value: { index: 5 } },
    'that the leader promotes at the same moment': { $case: 'refused', value: 's4 is a voter already' },
  };
  for (const [name, result] of Object.entries(promotions)) {
    it(`adds a learner as a voter ${name}`, async () => {
      const cluster = new FakeCluster();
      cluster.learners = ['s4'];
      cluster.onChange = (change) => {
        assert.deepEqual(change, { $case: 'promote', value: 's4' });
        cluster.learners = [];
        cluster.voters.push('s4');
        return { result };
      };
      const client = new ClusterClient(['h1:1'], 60_000, cluster);
      const members = await addVoter(client, { id: 's4', address: 'h4:1' });
      assert.equal(members.at(-1)?.role, 'voter');
    });
  }
});

describe('the addition of a server that is a learner already', () => {
  const learner = { id: 's4', address: 'typo:1', role: 'learner', behind: 9, answers: false } as const;

  it('is refused if the cluster looks for it in vain at another address', () => {
    assert.throws(() => checkAddition([learner], { id: 's4', address: 'h4:1' }), {
      message: /learner at typo:1/,
      hint: /cluster remove s4 --keep-blocks/,
    });
  });

  it('can be repeated, also with another name of its machine', () => {
    checkAddition([learner], { id: 's4', address: 'typo:1' });
    checkAddition([{ ...learner, answers: true }], { id: 's4', address: 'h4:1' });
  });
});

describe('a command for administrators with an unfit key', () => {
  const denied = (): never => {
    throw new CallDenied('client bob may not send this');
  };

  it('ends with the first refusal', async () => {
    const cluster = new FakeCluster();
    cluster.onChange = denied;
    const client = new ClusterClient(['h1:1'], 60_000, cluster);
    const refusal = { name: 'CliError', message: /^refused: client bob/, hint: /key of the cluster/ };
    await assert.rejects(client.change(remove, gone), refusal);
    await assert.rejects(
      client.ask(async () => denied()),
      refusal,
    );
    assert.equal(cluster.nowMs(), 0);
  });

  it('does not wait for servers that have the key of another cluster', async () => {
    const cluster = new FakeCluster();
    const reason = 'h1:1: the server has the key of another cluster';
    cluster.fetchStatus = () => Promise.reject(new Error(reason));
    const members = new ClusterClient(['h1:1'], 60_000, cluster).members();
    await assert.rejects(members, { message: `cannot connect to ${reason}` });
    assert.equal(cluster.nowMs(), 0);
  });
});
