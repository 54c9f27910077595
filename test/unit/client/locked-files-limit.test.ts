/** The limit of locked files, in a mount that grants locks by itself. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { O_RDWR } from '../../../src/base/posix.ts';
import { LOCK_REPORT_MS } from '../../../src/client/limits.ts';
import { LOCKED_INODES_PER_BUCKET_MAX } from '../../../src/core/namespace/limits.ts';
import { LOCK_END_MAX } from '../../../src/core/namespace/locks/ranges.ts';
import { lockBucket } from '../../../src/core/namespace/locks/session-locks.ts';
import type { LockRequest } from '../../../src/ports/file-system.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { ClusterMount } from '../../support/mount/cluster-mount.ts';
import type { OpenedFile } from '../../support/mount/path-user.ts';
import { errnoOf, ROOT } from '../../support/mount/vfs-fixture.ts';
import { mkdir, mkfile } from '../../support/namespace/namespace-ops.ts';

const WHOLE = { flock: false, owner: 1n, first: 0n, last: LOCK_END_MAX, pid: 1 };

/** Opens `count` new files of one bucket. */
async function openInOneBucket({ meta, vfs }: ClusterMount, count: number): Promise<OpenedFile[]> {
  const home = (await meta.commit([mkdir(ROOT_INO, 'home')])).results[0]!.ino;
  const files: OpenedFile[] = [];
  for (let name = 0; files.length < count; name++) {
    const ino = (await meta.commit([mkfile(home, `${name}`)])).results[0]!.ino as Ino;
    if (lockBucket(ino) === 0) files.push({ ino, handle: (await vfs.open(ROOT, ino, O_RDWR)).handle });
  }
  return files;
}

describe('a mount with a full bucket of locked files', () => {
  it('refuses one more with ENOLCK, and grants it after a release', async () => {
    const cluster = new MetaCluster();
    const { timers } = cluster;
    const mount = new ClusterMount(cluster, await cluster.leased('a', { worksAhead: true }), new Map());
    const lock = ({ ino, handle }: OpenedFile, type: LockRequest['type']): Promise<string | undefined> =>
      timers.resolve(errnoOf(mount.vfs.setlk(ROOT, ino, handle, { ...WHOLE, type }, false)));
    const [spare, ...files] = await timers.resolve(openInOneBucket(mount, LOCKED_INODES_PER_BUCKET_MAX + 1));
    // The spare file is locked first, so its reports come before those of the others.
    await lock(spare!, 'write');
    await lock(spare!, 'unlock');
    for (const file of files) assert.equal(await lock(file, 'write'), undefined);
    await timers.advance(2 * LOCK_REPORT_MS);
    assert.ok(mount.meta.stats().locksAhead > files.length);

    assert.equal(await lock(spare!, 'write'), 'ENOLCK');
    assert.equal(await lock(spare!, 'unlock'), undefined);
    assert.equal(await lock(files[0]!, 'read'), undefined);
    assert.equal(await lock(files[0]!, 'unlock'), undefined);
    assert.equal(await lock(spare!, 'write'), undefined);
    await timers.advance(2 * LOCK_REPORT_MS);
    assert.equal(mount.meta.stats().changesLost, 0);
    assert.equal(await lock(spare!, 'unlock'), undefined);
  });
});
