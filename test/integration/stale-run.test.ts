import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { readRun } from '../../src/admin/discovery/run-state.ts';
import { ringfs, TestCluster } from '../support/processes/test-cluster.ts';

describe('a run.json from before a reboot, whose mount point another cluster uses now', () => {
  async function scene(t: TestContext): Promise<{ readonly other: TestCluster; readonly data: string }> {
    const other = await TestCluster.startSingle();
    const data = mkdtempSync(path.join(tmpdir(), 'ringfs-stale-'));
    t.after(async () => {
      await other.remove();
      rmSync(data, { recursive: true });
    });
    writeFileSync(other.path('file'), 'kept');
    const run = { ...readRun(other.data), pid: process.pid, mountPid: 0, servers: [], startTicks: {} };
    writeFileSync(path.join(data, 'run.json'), JSON.stringify(run));
    return { other, data };
  }

  it('does not make down unmount that cluster', async (t) => {
    const { other, data } = await scene(t);
    assert.equal(ringfs('down', '--data', data).status, 0);
    assert.equal(readFileSync(other.path('file'), 'utf8'), 'kept');
  });

  it('does not make up unmount that cluster', async (t) => {
    const { other, data } = await scene(t);
    const up = ringfs('up', '--data', data, '--mount', other.mount, '--base-port', String(other.basePort));
    assert.match(up.stderr, /is already a mount point/);
    assert.equal(readFileSync(other.path('file'), 'utf8'), 'kept');
  });
});

describe('a copy of the data directory of a running cluster', () => {
  it('does not make down stop the original', async (t) => {
    const original = await TestCluster.startSingle();
    const copy = mkdtempSync(path.join(tmpdir(), 'ringfs-copy-'));
    t.after(async () => {
      await original.remove();
      rmSync(copy, { recursive: true });
    });
    writeFileSync(original.path('file'), 'kept');
    for (const name of ['cluster.json', 'run.json', 'logs']) {
      cpSync(path.join(original.data, name), path.join(copy, name), { recursive: true });
    }
    assert.match(ringfs('down', '--data', copy).stdout, /^nothing is running/);
    assert.equal(readFileSync(original.path('file'), 'utf8'), 'kept');
    assert.notEqual(readRun(original.data), undefined);
  });
});
