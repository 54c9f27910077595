import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { processesOfUp } from '../../src/admin/discovery/processes.ts';
import { readRun } from '../../src/admin/discovery/run-state.ts';
import { isAlive, TestCluster, until } from '../support/processes/test-cluster.ts';

describe('ringfs up', () => {
  it('restarts a server although run.json cannot be written', async (t) => {
    const cluster = await TestCluster.startSingle();
    t.after(() => cluster.remove());
    const run = readRun(cluster.data) ?? assert.fail();
    const killed = run.servers[0]!.pid;
    // The write then fails, as on a full disk.
    mkdirSync(path.join(cluster.data, 'run.json.tmp'));
    process.kill(killed, 'SIGKILL');
    const isRestarted = (): boolean =>
      processesOfUp(cluster.data).some(({ pid, args }) => args[0] === 'server' && pid !== killed);
    await until('the server or ringfs up has changed', () => isRestarted() || !isAlive(run.pid));
    assert.ok(isAlive(run.pid), 'ringfs up has ended');
  });
});
