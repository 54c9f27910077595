import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { readRun } from '../../src/admin/discovery/run-state.ts';
import { NO_SHRINK_FLAG } from '../../src/io/unstable/heap-growth.ts';
import { withWorkers } from '../support/processes/mount-processes.ts';
import { isAlive, ringfs, sh, TestCluster, until } from '../support/processes/test-cluster.ts';

describe('ringfs up', () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.start();
  });
  after(() => cluster.remove());

  const assertComplete = async () => {
    const { health, risks, registry } = await cluster.status();
    const alive = registry?.nodes.map((node) => node.alive);
    assert.deepEqual({ health, risks, alive }, { health: 'ok', risks: [], alive: [true, true, true] });
  };

  it('is ready only when the leader has heard from all block nodes', assertComplete);

  it('prints one line that begins with ready, and mounts', () => {
    assert.match(cluster.readyLine, /^ready/);
    assert.match(sh('cat /proc/self/mountinfo'), new RegExp(`${cluster.mount} .* fuse`));
  });

  it('shows the leader in the status, and all servers in the ring', async () => {
    const status = await cluster.healthy();
    assert.equal(status.servers.length, 3);
    assert.equal(status.servers.filter((server) => server.raft?.role === 'leader').length, 1);
    for (const server of status.servers) {
      assert.ok(server.pid !== null && isAlive(server.pid));
      assert.deepEqual(server.roles, ['meta', 'block']);
      assert.ok((server.raft?.term ?? 0) >= 1);
    }
    await until('every server knows the complete ring', async () =>
      (await cluster.status()).servers.every((server) => server.ring?.members === 3),
    );
    const shares = (await cluster.status()).servers.map((server) => server.ring?.share ?? 0);
    assert.ok(Math.abs(shares.reduce((a, b) => a + b) - 1) < 1e-6, `shares ${shares.join(' ')}`);
  });

  it('keeps the optimized code of the mount, and lets the servers shrink', () => {
    const run = readRun(cluster.data);
    assert.ok(run?.mountPid);
    const shrinks = (pid: number) => !readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(NO_SHRINK_FLAG);
    assert.deepEqual(withWorkers(run.mountPid).map(shrinks), [false, false]);
    assert.deepEqual(
      run.servers.map(({ pid }) => shrinks(pid)),
      [true, true, true],
    );
  });

  it('prints a table without --json', () => {
    const { status, stdout } = ringfs('status', '--data', cluster.data);
    assert.equal(status, 0);
    assert.match(stdout, /s1 .*127\.0\.0\.1/);
    assert.match(stdout, /ok: 3 of 3 servers healthy/);
  });

  it('stores a copy of a source tree without a difference', () => {
    const source = path.resolve(import.meta.dirname, '../../../src/core');
    sh(`cp -a ${source} ${cluster.path('src')} && diff -r ${source} ${cluster.path('src')}`);
  });

  it('has all files after a stop and a restart', async () => {
    mkdirSync(cluster.path('kept'));
    writeFileSync(cluster.path('kept', 'small'), 'hello');
    const big = Buffer.alloc(9 << 20, 'ringfs ');
    writeFileSync(cluster.path('kept', 'big'), big);
    assert.equal(await cluster.stop(), 0);
    assert.deepEqual(readdirSync(cluster.mount), []);
    await cluster.up();
    await assertComplete();
    assert.equal(readFileSync(cluster.path('kept', 'small'), 'utf8'), 'hello');
    assert.ok(readFileSync(cluster.path('kept', 'big')).equals(big));
  });

  it('leaves no process and no mount behind', async () => {
    const pids = (await cluster.status()).servers.map((server) => server.pid ?? 0);
    assert.equal(await cluster.stop(), 0);
    assert.deepEqual(pids.filter(isAlive), []);
    assert.ok(!existsSync(path.join(cluster.data, 'run.json')));
  });
});
