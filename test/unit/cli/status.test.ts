import assert from 'node:assert/strict';
import { hostname } from 'node:os';
import { afterEach, describe, it } from 'node:test';
import { clusterReport } from '../../../src/admin/health/cluster-report.ts';
import { askServers, leaderAmong } from '../../../src/admin/server-statuses.ts';
import { levelNotes } from '../../../src/cli/commands/status.ts';
import { refuseClone } from '../../../src/daemon/server/refuse-clone.ts';
import { type BlockNodesReply, RaftStatus, ServerStatus } from '../../../src/gen/ringfs/v1/admin.ts';
import { NodeInfo } from '../../../src/gen/ringfs/v1/block.ts';
import type { BlockNodeState } from '../../../src/gen/ringfs/v1/meta.ts';
import { BlockNodeMode } from '../../../src/gen/ringfs/v1/namespace.ts';
import { GrpcServer } from '../../../src/io/grpc/server.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

const NO_STATUS = ServerStatus.decode(new Uint8Array(0));
const NO_RAFT = RaftStatus.decode(new Uint8Array(0));
/** A reserved port, on which nothing listens. */
const NOWHERE = '127.0.0.1:1';

const servers: GrpcServer[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

/** Starts a server with this status and these block nodes. Returns its address. */
async function serve(
  status: Partial<ServerStatus>,
  blockNodes: () => Promise<BlockNodesReply> = () => Promise.reject(new Error('no metadata here')),
): Promise<string> {
  const server = new GrpcServer({ logger: new RecordingLogger() });
  servers.push(server);
  let address = '';
  const unexpected = (): Promise<never> => Promise.reject(new Error('not asked for'));
  server.addAdmin({
    status: async () => ({ ...NO_STATUS, address, ...status, health: 'ok' }),
    changeMembers: unexpected,
    upgrade: unexpected,
    readmit: unexpected,
    checkReplica: unexpected,
    dump: unexpected,
    garbage: unexpected,
    manageBlockNodes: blockNodes,
    clients: unexpected,
    sessions: unexpected,
    links: unexpected,
    revokeOwnKey: unexpected,
    keys: unexpected,
    renewKey: unexpected,
    invitations: unexpected,
    redeem: unexpected,
    keepVoters: unexpected,
    backupJob: unexpected,
    alerts: unexpected,
    settings: unexpected,
    evict: unexpected,
    restore: unexpected,
    bootstrap: unexpected,
  });
  address = `127.0.0.1:${await server.listen('127.0.0.1:0')}`;
  return address;
}

const node = (
  id: string,
  address: string,
  mode: BlockNodeMode = BlockNodeMode.UNSPECIFIED,
): BlockNodeState => ({
  info: { id, address, capacityBytes: 10, usedBytes: 1, virtualNodes: 32 },
  alive: true,
  mode,
});

const leader = { id: 'm1', raft: { ...NO_RAFT, role: 'leader' } };
const health = async (address: string): Promise<Record<string, string>> => {
  const report = await clusterReport([{ id: address, address }]);
  return Object.fromEntries(report.servers.map(({ id, health }) => [id, health]));
};

describe('the servers that status shows', () => {
  it('include block nodes, even if they are down, but no removed ones', async () => {
    const b1 = await serve({ id: 'b1' });
    const nodes = [node('b1', b1), node('b2', NOWHERE), node('b3', NOWHERE, BlockNodeMode.REMOVED)];
    const value = { nodes, replicas: 3, cost: undefined };
    const m1 = await serve(leader, async () => ({ result: { $case: 'nodes', value } }));
    assert.deepEqual(await health(m1), { m1: 'ok', b1: 'ok', b2: 'down' });
  });

  it('are found through a follower, too', async () => {
    const b1 = await serve({ id: 'b1' });
    const value = { nodes: [node('b1', b1)], replicas: 1, cost: undefined };
    const m1 = await serve(leader, async () => ({ result: { $case: 'nodes', value } }));
    const raft = { ...NO_RAFT, role: 'follower' };
    const m2 = await serve({ id: 'm2', raft, metaMembers: [{ id: 'm1', address: m1 }] });
    assert.deepEqual(await health(m2), { m2: 'ok', m1: 'ok', b1: 'ok' });
  });

  it('have their names even if they are down and were asked for by address', async () => {
    const m1 = await serve({ ...leader, metaMembers: [{ id: 'm2', address: NOWHERE }] });
    const targets = [m1, NOWHERE].map((address) => ({ id: address, address }));
    const report = await clusterReport(targets);
    assert.deepEqual(
      report.servers.map(({ id, health }) => `${id} ${health}`),
      ['m1 ok', 'm2 down'],
    );
  });

  it('include a server that has moved once, also if its old address is asked', async () => {
    const b1 = await serve({ id: 'b1' });
    const value = { nodes: [node('b1', NOWHERE)], replicas: 1, cost: undefined };
    const m1 = await serve(leader, async () => ({ result: { $case: 'nodes', value } }));
    const report = await clusterReport([m1, b1, NOWHERE].map((address) => ({ id: address, address })));
    assert.deepEqual(
      report.servers.map(({ id, address }) => `${id} ${address}`),
      [`b1 ${b1}`, `m1 ${m1}`],
    );
    assert.deepEqual(report.unusedAddresses, [NOWHERE]);
  });

  it('include a server at whose address another one answers', async () => {
    const b1 = await serve({ id: 'b1' });
    const value = { nodes: [node('b1', b1), node('b2', b1)], replicas: 1, cost: undefined };
    const m1 = await serve(leader, async () => ({ result: { $case: 'nodes', value } }));
    assert.deepEqual(await health(m1), { m1: 'ok', b1: 'ok', b2: 'down' });
  });

  it('lack the registry of block nodes if the leader does not answer that request', async () => {
    const m1 = await serve(leader);
    assert.deepEqual(await health(m1), { m1: 'ok' });
  });
});

describe('the health of a cluster whose leader does not list the block nodes', () => {
  const failures: Record<string, () => Promise<BlockNodesReply>> = {
    fails: () => Promise.reject(new Error('the disk hangs')),
    'says to retry': async () => ({ result: { $case: 'retry', value: 'busy' } }),
    'says that it does not lead': async () => ({
      result: { $case: 'notLeader', value: { id: '', address: '' } },
    }),
  };
  for (const [name, blockNodes] of Object.entries(failures)) {
    it(`is not ok if the leader ${name}`, async () => {
      const address = await serve(leader, blockNodes);
      const report = await clusterReport([{ id: address, address }]);
      assert.equal(report.health, 'degraded');
      assert.match(report.risks[0]!.what, /m1 has not listed the block nodes/);
      assert.equal(report.lackingCopies.complete, false);
    });
  }
});

describe('the note on the cluster level', () => {
  const at = (level: number, levelMax: number) => ({
    levelMax,
    cluster: { identity: 'a', epoch: '', level },
  });

  it('appears only when all servers answer and know a higher one', () => {
    assert.match(levelNotes([at(1, 2), { levelMax: 2 }]).join(), /ringfs cluster upgrade/);
    for (const servers of [
      [at(2, 2), at(1, 2)],
      [at(1, 2), { levelMax: 1 }],
      [at(1, 2), {}],
      [{ levelMax: 2 }],
    ]) {
      assert.deepEqual(levelNotes(servers), []);
    }
  });
});

describe('a server that advertises another address', () => {
  it('does not start if its original answers there', async () => {
    const start = (advertise: string) => refuseClone({ id: 'm1', listen: '0.0.0.0:7400', advertise });
    await assert.rejects(start(await serve({ id: 'm1' })), /another server m1 runs at/);
    await start(await serve({ id: 'm1', host: hostname(), pid: process.pid }));
    await start(await serve({ id: 'm2' }));
    await start(NOWHERE);
  });

  for (const [what, there, risk] of [
    ['nothing', undefined, /^m1 at .* where it does not answer$/],
    ['its original', { id: 'm1', pid: 2 }, /^m1 at .* where another server answers$/],
    ['the same process', { id: 'm1', pid: 1 }, /^$/],
  ] as const) {
    it(`is ok only if it answers there too: ${what} answers`, async () => {
      const address = await serve({ ...leader, pid: 1, address: there ? await serve(there) : NOWHERE });
      const { risks } = await clusterReport([{ id: address, address }]);
      assert.match(risks.find((each) => each.what.includes('tells others'))?.what ?? '', risk);
    });
  }
});

describe('two leaders', () => {
  const cluster = { identity: 'a', epoch: '', level: 4, index: 1 };
  for (const [what, other, isSameCluster] of [
    ['a deposed one', { id: 'm2', cluster }, true],
    ['a loaded dump', { id: 'm2', cluster: { ...cluster, epoch: 'drill' } }, false],
    ['a cluster of the same name', { id: 'm2', cluster: { ...cluster, identity: 'b' } }, false],
    ['a clone', { id: 'm1', cluster }, false],
  ] as const) {
    it(`are never ok, and commands stay with the cluster that was named: ${what}`, async () => {
      const second = await serve({ ...other, raft: { ...leader.raft, term: 9 } });
      const first = await serve({ ...leader, cluster, metaMembers: [{ id: other.id, address: second }] });
      const report = await clusterReport([{ id: first, address: first }]);
      assert.match(report.risks[0]!.what, /there are 2 leaders/);
      assert.equal(
        report.servers.some(({ address, health }) => address === second && health !== 'down'),
        isSameCluster,
      );
      assert.equal(
        leaderAmong((await askServers([first, second])).statuses)?.address,
        isSameCluster ? second : first,
      );
    });
  }
});

describe('block nodes that hold less than the files need', () => {
  it('are a failure, although no block is known to lack a copy', async () => {
    for (const [storedBytes, expected] of [
      [1024, ['at least 2.0 KiB of content is on no block node and in no tier']],
      [3072, []],
    ] as const) {
      const block = { ...NodeInfo.decode(new Uint8Array(0)), storedBytes };
      const value = { nodes: [], replicas: 1, cost: undefined };
      const content = { inodes: 2, fileBytes: 3072, blockBytes: 3072 };
      const address = await serve({ ...leader, block, content }, async () => ({
        result: { $case: 'nodes', value },
      }));
      const { risks } = await clusterReport([{ id: address, address }]);
      assert.deepEqual(
        risks.filter(({ state }) => state === 'failure').map(({ what }) => what),
        expected,
      );
    }
  });
});
