import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import type { ClusterChoice } from '../../../../src/admin/discovery/cluster-choice.ts';
import { findServers, type Surroundings } from '../../../../src/admin/discovery/find-servers.ts';
import { writeCluster } from '../../../../src/admin/discovery/run-state.ts';
import { cliError } from '../../../support/cli/cli-errors.ts';

const MOUNTS = [
  '22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw',
  '40 22 0:50 / /mnt/ring rw,nosuid shared:2 - fuse.ringfs h1:7400,h2:7400:/ rw',
  '41 22 0:51 / /mnt/ringer rw shared:3 - tmpfs none rw',
  '42 22 0:52 / /mnt/native rw shared:4 - fuse.ringfs ringfs rw',
].join('\n');

describe('the servers of the cluster that the user means', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-find-'));
  after(() => rmSync(folder, { recursive: true }));
  const addresses = (
    choice: ClusterChoice,
    { env = {}, directory = folder, config = path.join(folder, 'none') }: Partial<Surroundings> = {},
  ): string[] =>
    findServers(choice, { env, directory, mounts: MOUNTS, config }).map(({ address }) => address);
  const RINGFS_SERVERS = 'env:1';

  it('come from the flags, then the variable, then .ringfs, then the mount', () => {
    writeCluster(path.join(folder, '.ringfs'), {
      clusterId: 'c',
      replicas: 1,
      servers: [{ id: 's1', address: 'default:1' }],
    });
    writeCluster(path.join(folder, 'other'), {
      clusterId: 'd',
      replicas: 1,
      servers: [{ id: 's1', address: 'other:1' }],
    });
    assert.deepEqual(addresses({ servers: ['flag:1'], data: 'other' }, { env: { RINGFS_SERVERS } }), [
      'flag:1',
    ]);
    assert.deepEqual(addresses({ data: 'other' }, { env: { RINGFS_SERVERS } }), ['other:1']);
    assert.deepEqual(addresses({}, { env: { RINGFS_SERVERS } }), ['env:1']);
    assert.deepEqual(addresses({}, { env: { RINGFS_SERVERS: '' } }), ['default:1']);
    assert.deepEqual(addresses({}, { directory: '/mnt/ring/a/b' }), ['h1:7400', 'h2:7400']);
  });

  it('are those of the machine only if nothing points at another cluster', () => {
    const config = path.join(folder, 'etc');
    const [plain, broken] = [path.join(folder, 'plain'), path.join(folder, 'broken')];
    for (const each of [config, `${plain}/.ringfs`, `${broken}/.ringfs/s1`]) {
      mkdirSync(each, { recursive: true });
    }
    writeFileSync(path.join(config, 'server.yaml'), 'listen: real:1\n');
    assert.deepEqual(addresses({}, { config, directory: '/mnt/ringer' }), ['real:1']);
    assert.deepEqual(addresses({}, { config, directory: plain }), ['real:1']);
    assert.deepEqual(addresses({}, { config }), ['default:1']);
    assert.deepEqual(addresses({}, { config, directory: plain, env: { RINGFS_SERVERS } }), ['env:1']);
    assert.deepEqual(addresses({}, { config, directory: '/mnt/ring' }), ['h1:7400', 'h2:7400']);
    const withoutUp = cliError(/^(?!.*ringfs up).*no cluster in/s);
    assert.throws(() => addresses({}, { config, directory: broken }), withoutUp);
    assert.throws(() => addresses({}, { config, directory: '/mnt/native' }), withoutUp);
    assert.throws(() => addresses({ data: 'mistyped' }, { config }), withoutUp);
  });

  it('are missing with advice', () => {
    assert.throws(() => addresses({}, { directory: '/mnt/ringer' }), cliError(/no cluster in.*--servers/s));
    assert.throws(
      () => addresses({}, { env: { RINGFS_SERVERS: 'nowhere' } }),
      cliError(/RINGFS_SERVERS: 'nowhere' is invalid/, 2),
    );
  });
});
