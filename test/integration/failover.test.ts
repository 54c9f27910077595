import assert from 'node:assert/strict';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { defined } from '../../src/base/assert.ts';
import { sh, shAsync, TestCluster, until } from '../support/processes/test-cluster.ts';

describe('a fault of one of three servers', () => {
  const source = path.resolve(import.meta.dirname, '../../../node_modules/typescript');
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.start();
  });
  after(() => cluster.remove());

  for (const role of ['leader', 'follower']) {
    it(`kill -9 of the ${role}: a copy succeeds, and the server catches up`, async () => {
      const status = await cluster.healthy();
      const victim = defined(
        status.servers.find((server) => server.raft?.role === role),
        `a ${role}`,
      );
      const target = cluster.path(role);
      const copy = shAsync(`cp -a ${source} ${target}`);
      await until(
        'the copy is running',
        () => Number(sh(`find ${target} -type f 2>/dev/null | wc -l || true`)) > 20,
      );
      process.kill(defined(victim.pid, 'its pid'), 'SIGKILL');
      await copy;
      sh(`diff -r ${source} ${target}`);
      const healed = await cluster.healthy();
      const restarted = defined(
        healed.servers.find((server) => server.id === victim.id),
        'the server',
      );
      assert.notEqual(restarted.pid, victim.pid);
      await until('the restarted server has its blocks', async () => {
        const { servers } = await cluster.status();
        const blocks = servers.map((server) => server.ring?.blocks ?? 0);
        return new Set(blocks).size === 1 && servers.every((server) => server.ring?.underReplicated === 0);
      });
    });
  }

  it('a leader that hangs: the others wait for it, and then replace it', async () => {
    const { id, pid } = await cluster.leader();
    const count = (text: string): number =>
      Number(sh(`cat ${cluster.data}/logs/s*.log | grep -F '${text}' | wc -l`));
    const [waits, leads] = [`"stalled":["${id}"]`, '"msg":"leading"'];
    const earlier = { waits: count(waits), leads: count(leads) };
    process.kill(defined(pid, 'its pid'), 'SIGSTOP');
    try {
      await until('another server leads', () => count(leads) > earlier.leads);
    } finally {
      process.kill(defined(pid, 'its pid'), 'SIGCONT');
    }
    assert(count(waits) > earlier.waits);
    await cluster.healthy();
  });

  it('the servers check each other again, and none was blamed for a kill or a pause', async () => {
    await until('each server has checked both others', async () =>
      (await cluster.status()).servers.every(
        ({ ownHealth }) => ownHealth?.checks.filter(({ failures }) => failures === 0).length === 2,
      ),
    );
    assert.equal(sh(`cat ${cluster.data}/logs/s*.log | grep -F '"msg":"health: ' || true`).trim(), '');
  });
});
