import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { findServers } from '../../../src/cli/find-servers.ts';
import type { ClusterChoice } from '../../../src/daemon/cluster-choice.ts';
import { writeCluster } from '../../../src/daemon/local-cluster/run-state.ts';
import { cliError } from '../../support/cli/cli-errors.ts';

const MOUNTS = [
  '22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw',
  '40 22 0:50 / /mnt/ring rw,nosuid shared:2 - fuse.ringfs h1:7400,h2:7400:/ rw',
  '41 22 0:51 / /mnt/ringer rw shared:3 - tmpfs none rw',
].join('\n');

describe('the servers of the cluster that the user means', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-find-'));
  after(() => rmSync(folder, { recursive: true }));
  const addresses = (
    choice: ClusterChoice,
    { env = {}, directory = folder }: { env?: Record<string, string>; directory?: string } = {},
  ): string[] => findServers(choice, { env, directory, mounts: MOUNTS }).map(({ address }) => address);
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

  it('are missing with advice', () => {
    assert.throws(() => addresses({}, { directory: '/mnt/ringer' }), cliError(/no cluster in.*--servers/s));
    assert.throws(
      () => addresses({}, { env: { RINGFS_SERVERS: 'nowhere' } }),
      cliError(/RINGFS_SERVERS: 'nowhere' is invalid/, 2),
    );
  });
});
