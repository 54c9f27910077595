import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { META_ADDRESSES_MAX } from '../../../src/client/limits.ts';
import { KnownServers } from '../../../src/client/meta/connection/known-servers.ts';
import { MetaObserver } from '../../../src/client/meta/meta-observer.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';

const NODE = { id: 'b1', address: 'b1:1', virtualNodes: 32, capacityBytes: 10, usedBytes: 1 };

function setMembers(cluster: MetaCluster, ...indexes: number[]): void {
  const list = indexes.map((i) => cluster.member(i));
  const members = list.map(({ replica, address }) => ({ id: replica.id, address, voter: true }));
  for (const { replica } of cluster.members) replica.memberList = members;
}

/** Each server is replaced by the next one, and dies without naming it as the leader. */
async function replaceAll(cluster: MetaCluster, use: () => Promise<unknown>): Promise<void> {
  for (let old = 0; old + 1 < cluster.members.length; old++) {
    setMembers(cluster, old, old + 1);
    await cluster.timers.advance(1_000);
    await cluster.timers.resolve(use());
    cluster.kill(old);
    setMembers(cluster, old + 1);
    cluster.elect(old + 1);
    await cluster.timers.resolve(use());
  }
}

describe('when every metadata server is replaced', () => {
  it('a client goes on in its session, and forgets removed members', async () => {
    const cluster = new MetaCluster({ members: 4 });
    setMembers(cluster, 0);
    const client = await cluster.leased('c', { addresses: ['s1:1'] });
    const { session } = client.stats();
    await replaceAll(cluster, () => client.getattr(ROOT_INO));
    await cluster.timers.advance(1_000);
    assert.equal(client.stats().leader, 's4:1');
    assert.equal(client.stats().session, session);
    assert.deepEqual(client.servers.addresses, ['s4:1', 's1:1']);
    assert.deepEqual(client.servers.members, ['s4:1']);
    await cluster.timers.resolve(client.close());
  });

  it('a block node goes on reporting, and its idle connection follows', async () => {
    const cluster = new MetaCluster({ members: 4 });
    const { network, timers, logger } = cluster;
    const components = { connector: network.connector('b1'), timers, random: seededRandom(1), logger };
    const options = { addresses: new KnownServers(['s1:1']), name: 'b1', clusterId: 'c1' };
    const [reporter, idle] = [new MetaObserver(components, options), new MetaObserver(components, options)];
    await replaceAll(cluster, () => reporter.report(NODE));
    assert.equal((await timers.resolve(idle.topology())).leaderId, 's4');
    reporter.close();
    idle.close();
  });
});

describe('KnownServers', () => {
  it('has room for the members behind any number of configured addresses', () => {
    const servers = new KnownServers(Array.from({ length: 100 }, (_, i) => `old${i}:1`));
    servers.setMembers(['new:1']);
    assert.equal(servers.addresses.length, META_ADDRESSES_MAX);
    assert.ok(servers.addresses.includes('new:1'));
  });

  it('keeps the members when a server knows no address', () => {
    const servers = new KnownServers(['a:1']);
    servers.setMembers(['b:1']);
    servers.setMembers(['']);
    assert.deepEqual(servers.addresses, ['b:1', 'a:1']);
  });
});
