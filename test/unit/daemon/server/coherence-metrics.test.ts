import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { coherenceMetrics } from '../../../../src/daemon/server/coherence-metrics.ts';
import { scene } from '../../../support/meta/busy-mounts.ts';
import type { MetaCluster } from '../../../support/meta/meta-cluster.ts';
import { policyWith } from '../../../support/meta/policies.ts';
import { bytes, mkdir, mkfile } from '../../../support/namespace/namespace-ops.ts';

/** The counters of the first server that are above 0, by their short names. */
function counted(cluster: MetaCluster): Record<string, number> {
  const values = coherenceMetrics(cluster.member(0).server.stats().coherence).map((family) => {
    assert.equal(family.type, 'counter');
    return [family.name.replace(/^ringfs_meta_|_total$/g, ''), family.samples[0]!.value] as const;
  });
  return Object.fromEntries(values.filter(([, value]) => value > 0));
}

/** The result runs some work, and resolves with the growth of the counters. */
const growthIn = (cluster: MetaCluster) => async (work: Promise<unknown>) => {
  const before = counted(cluster);
  await cluster.timers.resolve(work);
  await cluster.timers.advance(50);
  const growth = Object.entries(counted(cluster)).map(([name, value]) => [name, value - (before[name] ?? 0)]);
  return Object.fromEntries(growth.filter(([, value]) => value !== 0));
};

describe('the coherence metrics count', () => {
  it('each step in the life of a delegation, until the leader changes', async () => {
    const { cluster, plain, clients, todo, done, create } = await scene(1);
    const [holder, growth] = [clients[0]!, growthIn(cluster)];
    // mkdir brings the parent and the new directory.
    assert.deepEqual(await growth(holder.commit([mkdir(todo, 'a')])), { directory_delegations: 2 });
    assert.deepEqual(await growth(plain.getattr(todo)), { downgrades: 1 });
    assert.deepEqual(await growth(create(holder, 'b')), { upgrades: 1 });
    assert.deepEqual(await growth(plain.commit([mkdir(todo, 'c')])), { delegation_recalls: 1 });
    assert.deepEqual(await growth(holder.commit([mkdir(done, 'd')])), { directory_delegations: 2 });
    assert.deepEqual(await growth(create(holder, 'e')), { file_delegations: 1 });
    cluster.network.partition(
      ['m0'],
      cluster.members.map(({ address }) => address),
    );
    assert.deepEqual(await growth(plain.commit([mkdir(done, 'f')])), {
      delegation_recalls: 1,
      revocations: 1,
    });
    cluster.elect(1);
    assert.deepEqual(counted(cluster), {});
  });

  it('a grant that leaves the files of a large directory shared', async () => {
    const { cluster, timers, plain, clients, todo } = await scene(1);
    await timers.resolve(plain.commit(Array.from({ length: 100 }, (_, i) => mkfile(todo, `${i}`))));
    await timers.resolve(plain.readdir(todo, bytes(''), 1024, true));
    const growth = await growthIn(cluster)(clients[0]!.commit([mkdir(todo, 'new')]));
    assert.deepEqual(growth, { directory_delegations: 2, shared_files: 1 });
  });

  it('the advice to grant a directory that another mount holds implicitly', async () => {
    const advice: number[] = [];
    const { cluster, timers, clients, todo, done } = await scene(
      2,
      1,
      policyWith(() => ({ grants: () => advice })),
    );
    const [holder, other, growth] = [clients[0]!, clients[1]!, growthIn(cluster)];
    advice.push(todo);
    await growth(holder.commit([mkdir(todo, 'first')]));
    await growth(holder.lookup(todo, bytes('implicit')));
    advice.push((await timers.resolve(holder.commit([mkdir(todo, 'implicit')]))).results[0]!.ino);
    await growth(holder.durable());
    assert.deepEqual(await growth(other.commit([mkdir(done, 'new')])), { refused_grants: 1 });
  });

  it('the time slices of two writers in one directory', async () => {
    const { cluster, clients, repeat, create, all } = await scene(2);
    await all(clients.map((client, m) => repeat(40, (i) => create(client, `${m}-${i}`))));
    assert.ok(counted(cluster)['time_slices']);
  });
});
