import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { freePorts } from '../support/processes/free-ports.ts';
import { environment, RINGFS_MAIN, ringfs, TestCluster, until } from '../support/processes/test-cluster.ts';

const data = mkdtempSync(path.join(tmpdir(), 'ringfs-mode-'));
after(() => {
  spawnSync(process.execPath, [RINGFS_MAIN, 'down', '--data', data], { env: environment() });
  rmSync(data, { recursive: true });
});

const copies = (): string[][] => {
  const [file] = JSON.parse(ringfs('info', '--json', '--data', data, '/file').stdout) as {
    extents: { copies: { node: string; state: string }[] }[];
  }[];
  return file!.extents.map((extent) =>
    extent.copies.flatMap(({ node, state }) => (state === 'good' ? [node] : [])).sort(),
  );
};

it('a cluster grows from one server to three, and keeps its files', async () => {
  const up = (...args: string[]): void => {
    execFileSync(process.execPath, [RINGFS_MAIN, 'up', '--detach', '--data', data, ...args], {
      env: environment(),
    });
  };
  const content = randomBytes(100_000);
  const file = path.join(data, 'mnt', 'file');
  up('--mode', 'basic', '--base-port', String(await freePorts(3)));
  writeFileSync(file, content);
  // A new server tells the cluster its name within a second. Until then, its address is shown.
  await until('the only copy is on s1', () => {
    const extents = copies();
    return extents.length > 0 && extents.every((nodes) => isDeepStrictEqual(nodes, ['s1']));
  });
  ringfs('down', '--data', data);
  up('--mode', 'raft');
  assert.deepEqual(readFileSync(file), content);
  const { members } = JSON.parse(ringfs('cluster', 'list', '--json', '--data', data).stdout) as {
    members: { role: string }[];
  };
  assert.deepEqual(members.map(({ role }) => role).sort(), ['leader', 'voter', 'voter']);
});

describe('ringfs up --detach', () => {
  it('returns when the cluster is ready, and ringfs down stops it', async () => {
    const cluster = await TestCluster.start('--nodes', '1');
    try {
      await cluster.stop();
      const up = ringfs('up', '--data', cluster.data, '--mount', cluster.mount, '--detach');
      assert.equal(up.status, 0, up.stderr);
      assert.match(up.stdout, /^ready/);
      writeFileSync(cluster.path('file'), 'x');
      const again = ringfs('up', '--data', cluster.data, '--mount', cluster.mount);
      assert.equal(again.status, 1);
      assert.match(again.stderr, /in use by running processes.*\n.*ringfs down/);
      const down = ringfs('down', '--data', cluster.data, '--json');
      assert.equal(down.status, 0, down.stderr);
      // The supervisor, the server, and the keeper and the worker of the mount.
      assert.equal((JSON.parse(down.stdout) as { stopped: number[] }).stopped.length, 4);
      assert.equal(ringfs('down', '--data', cluster.data).status, 0);
    } finally {
      await cluster.remove();
    }
  });
});
