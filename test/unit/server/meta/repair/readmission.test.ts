import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ServerId } from '../../../../../src/base/ids.ts';
import type { ReadmitReply } from '../../../../../src/gen/ringfs/v1/admin.ts';
import { RaftMessageType } from '../../../../../src/gen/ringfs/v1/raft.ts';
import { Readmission } from '../../../../../src/server/meta/repair/readmission.ts';
import { answerReadmit } from '../../../../../src/server/meta/repair/readmit.ts';
import { renewStore } from '../../../../../src/server/meta/repair/renew-store.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';
import { CLUSTER_ID, openSessionCommand, ReplicaCluster } from '../../../../support/raft/replica-cluster.ts';

type Result = ReadmitReply['result'];
const NO_LEADER: Result = { $case: 'notLeader', value: { id: '', address: '' } };
const DAMAGED: Result = { $case: 'noReplica', value: '' };

describe('the advice of a server that is not readmitted', () => {
  async function adviceAfter(...answers: Result[]): Promise<string> {
    const contacts = answers.map((_, at) => `s${at + 2}:1`);
    const voters = ['s1:1', ...contacts].map((address) => ({ id: address.slice(0, 2), address }));
    const ask = async (address: string) => {
      const result = answers[contacts.indexOf(address)] ?? assert.fail('no answer');
      return { id: address.slice(0, 2), voters, result };
    };
    const options = { id: 's1', clusterId: 'c', address: 's1:1', isAddressChosen: true, contacts };
    const round = await new Readmission(ask, options).round(false, new AbortController().signal);
    return 'advice' in round ? round.advice : assert.fail('admitted');
  }

  it('names the recovery on the sound server, and no backup', async () => {
    assert.match(
      await adviceAfter(DAMAGED, NO_LEADER),
      /its data: stop s3, and run there: ringfs meta recover --data DIR$/,
    );
    assert.match(
      await adviceAfter(undefined, NO_LEADER),
      /start the other servers; if they are lost for good, stop s3/,
    );
  });

  it('names a dump only if no server is sound', async () => {
    assert.match(await adviceAfter(DAMAGED, DAMAGED), /restore a dump: ringfs meta load$/);
  });

  it('names no recovery while there is or may be a leader', async () => {
    const known: Result = { $case: 'notLeader', value: { id: 's2', address: 's2:1' } };
    assert.equal(await adviceAfter(undefined, known), 'it waits until it reaches the leader s2 at s2:1');
    assert.match(
      await adviceAfter(NO_LEADER, NO_LEADER),
      /^it waits until the other servers elect a leader: /,
    );
    assert.match(await adviceAfter(NO_LEADER, NO_LEADER, NO_LEADER, DAMAGED), /network between them$/);
    assert.match(
      await adviceAfter({ $case: 'retry', value: 'busy' }, NO_LEADER),
      /waits for the leader: busy$/,
    );
  });
});

describe('the leader', () => {
  async function scene() {
    const storages = new Map<string, MemoryMetaStorage>();
    const storage = async (id: string) =>
      storages.get(id) ?? storages.set(id, new MemoryMetaStorage()).get(id)!;
    const cluster = new ReplicaCluster({ storage, levelMax: () => 6 });
    await cluster.startAll();
    const leader = await cluster.elect();
    await cluster.during(leader.propose(openSessionCommand(1)), 'a commit');
    await cluster.untilCaughtUp();
    const [id, other] = cluster.followers().map((replica) => replica.id) as [ServerId, ServerId];
    const ask = async (more = {}) => {
      const request = { id, clusterId: CLUSTER_ID, address: '', newDisk: true, ...more };
      return (
        await cluster.during(
          answerReadmit({ id: leader.id, clusterId: CLUSTER_ID }, leader, request),
          'an answer',
        )
      ).result!;
    };
    /** Gives the follower a new store, and returns the old one. */
    const readmit = async (more = {}) => {
      await cluster.stop(id);
      await cluster.wait(700);
      const result = await ask(more);
      assert.ok(result.$case === 'admitted', JSON.stringify(result));
      const old = storages.get(id)!;
      storages.delete(id);
      const renewal = {
        pending: async () => undefined,
        begin: async () => undefined,
        end: async () => undefined,
      };
      await renewStore(
        { storage: await storage(id), renewal },
        { id, clusterId: CLUSTER_ID },
        'lost',
        result.value,
      );
      return old;
    };
    return { cluster, storages, leader, id, other, ask, readmit };
  }

  it('readmits no name that still answers, no stranger, and none at the address of another member', async () => {
    const { cluster, leader, id, other, ask } = await scene();
    assert.match(
      String((await ask()).value),
      /still hears a server s\d; if that lasts, two machines have this name/,
    );
    assert.equal((await ask({ id: leader.id })).$case, 'retry');
    assert.deepEqual(await ask({ id: 's9', address: 'h:1' }), {
      $case: 'refused',
      value: 's9 is not a member; add it: ringfs cluster add s9=h:1',
    });
    assert.equal((await ask({ clusterId: 'other' })).$case, 'noReplica');
    await cluster.stop(id);
    await cluster.wait(700);
    assert.match(String((await ask({ address: `${other}:1` })).value), /is the address of member/);
    await cluster.stopAll();
  });

  it('readmits after damage', async () => {
    const { cluster, id, readmit } = await scene();
    await readmit({ newDisk: false });
    const replica = await cluster.start(id);
    await cluster.untilCaughtUp();
    assert.deepEqual([replica.isFetching, replica.status().lostEntries], [false, undefined]);
    await cluster.stopAll();
  });

  it('finds a new disk at another address', async () => {
    const { cluster, id, readmit } = await scene();
    await readmit({ address: 'elsewhere:1' });
    await cluster.wait(10_000);
    cluster.network.moved.set(id, 'elsewhere:1');
    await cluster.start(id);
    await cluster.untilCaughtUp();
    await cluster.stopAll();
  });

  it('may die before the snapshot, because the readmitted member votes at once', async () => {
    const { cluster, leader, id, other, readmit } = await scene();
    await readmit();
    await cluster.stop(leader.id);
    await cluster.start(id);
    assert.equal((await cluster.elect()).id, other);
    await cluster.stopAll();
  });

  it('gets no successor by the vote of a replaced disk, which lacks later commits', async () => {
    const { cluster, storages, leader, id, other, readmit } = await scene();
    const old = await readmit();
    await cluster.start(id);
    await cluster.untilCaughtUp();
    await cluster.stop(other);
    await cluster.during(leader.propose(openSessionCommand(2)), 'a commit on the new disk');
    await cluster.stopAll();
    storages.set(id, old);
    let votes = 0;
    cluster.network.filter = ({ type, from }) => {
      if (from === id && type === RaftMessageType.PRE_VOTE_RESPONSE) votes++;
      return true;
    };
    await cluster.start(other);
    const replica = await cluster.start(id);
    await cluster.wait(5_000);
    assert.deepEqual([cluster.leader(), votes], [undefined, 0]);
    assert.match(replica.health().detail, /has since readmitted s\d with another store/);
    await cluster.stopAll();
  });
});
