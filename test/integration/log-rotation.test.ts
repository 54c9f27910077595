/** SIGUSR1 and renamed logs, in each kind of process that runs for long. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, readlinkSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { ifReadable } from '../../src/io/os/if-readable.ts';
import { keptAt, servingWorker } from '../support/processes/mount-processes.ts';
import { succeeds } from '../support/processes/run-ringfs.ts';
import { ServerGroup } from '../support/processes/server-group.ts';
import { TestCluster, until } from '../support/processes/test-cluster.ts';

const filesOf = (pid: number): unknown[] =>
  readdirSync(`/proc/${pid}/fd`).map((fd) => ifReadable(() => readlinkSync(`/proc/${pid}/fd/${fd}`)));

/** Renames a log, and returns when SIGUSR1 has made the processes let go of it. */
async function rotate(log: string, ...pids: number[]): Promise<void> {
  renameSync(log, `${log}.1`);
  for (const pid of pids) {
    process.kill(pid, 'SIGUSR1');
    await until(
      `process ${pid} has only the new log`,
      () => filesOf(pid).includes(log) && !filesOf(pid).includes(`${log}.1`),
    );
  }
}

describe('the rotation of logs', () => {
  let cluster: TestCluster;
  const log = (name: string): string => path.join(cluster.data, 'logs', `${name}.log`);
  before(async () => {
    cluster = await TestCluster.startSingle();
  });
  after(() => cluster.remove());

  it('needs no signal for a later worker, also for its standard error', async () => {
    const old = (await servingWorker(cluster.mount))!;
    renameSync(log('mount'), `${log('mount')}.2`);
    process.kill(old, 'SIGKILL');
    await until('a successor serves', async () => ((await servingWorker(cluster.mount)) ?? old) !== old);
    assert.match(readFileSync(log('mount'), 'utf8'), /was killed by SIGKILL/);
    assert.equal(readlinkSync(`/proc/${await servingWorker(cluster.mount)}/fd/2`), log('mount'));
  });

  it('follows SIGUSR1 in a keeper, a worker and a server, which go on without a debugger', async () => {
    const { keeper, worker } = (await keptAt(cluster.mount)).state;
    const server = (await cluster.leader()).pid!;
    await rotate(log('mount'), keeper.pid, worker.pid);
    await rotate(log('s1'), server);
    assert.deepEqual(readdirSync(cluster.mount), []);
    assert.deepEqual(
      [await servingWorker(cluster.mount), (await cluster.leader()).pid],
      [worker.pid, server],
    );
    assert.doesNotMatch(cluster.logs(), /Debugger|inspector/);
  });

  it('follows no link into the mount, which would wait for itself', async () => {
    const old = (await servingWorker(cluster.mount))!;
    renameSync(log('mount'), `${log('mount')}.3`);
    symlinkSync(cluster.path('log'), log('mount'));
    process.kill(old, 'SIGKILL');
    await until('a successor serves', async () => ((await servingWorker(cluster.mount)) ?? old) !== old);
    rmSync(log('mount'));
    assert.deepEqual(readdirSync(cluster.mount), []);
    assert.match(readFileSync(`${log('mount')}.3`, 'utf8'), /was killed by SIGKILL/);
  });

  it('follows SIGUSR1 for the audit log', async (t) => {
    const group = await ServerGroup.make(1);
    t.after(() => group.close());
    const audit = path.join(group.root, 'audit.log');
    const server = group.start('s1', { flags: ['--replicas', '1', '--audit-log', audit] });
    await server.ready();
    await rotate(audit, server.child.pid!);
    await succeeds('snapshot', 'create', '/', 'one', '--servers', group.addresses());
    assert.match(readFileSync(audit, 'utf8'), /"audit":"snapshot/);
  });
});
