import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Files } from '../../../../src/client/files/files.ts';
import { sharedMemoryMeta } from '../../../support/meta/memory-meta-service.ts';
import { Cluster, settle } from '../../../support/mount/vfs-fixture.ts';

function fixture(): { own: Files; other: Files; loseLease: () => void; reads: () => number } {
  let reads = 0;
  const cluster = new Cluster(sharedMemoryMeta({ hooks: { beforeRead: () => void reads++ } }));
  const [mine, theirs] = [cluster.mount(), cluster.mount()];
  const filesOf = ({ meta, vfs }: typeof mine): Files => new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
  return {
    own: filesOf(mine),
    other: filesOf(theirs),
    loseLease: () => mine.meta.loseLease(),
    reads: () => reads,
  };
}

describe('watching a directory', () => {
  it('tells each kind of change by other clients, also deep below', async () => {
    const { own, other } = fixture();
    await other.write('/a/b/c', 'old', { parents: true });
    const events = own.watch('/a');
    assert.deepEqual(await events.next(), { done: false, value: { complete: true } });
    const changes = [
      () => other.write('/a/b/c', 'new'),
      () => other.setAttributes('/a/b/c', { mode: 0o600 }),
      () => other.rename('/a/b/c', '/a/b/d'),
      () => other.mkdir('/a/e'),
      () => other.remove('/a/b/d'),
    ];
    for (const change of changes) {
      const next = events.next();
      await change();
      assert.equal((await next).done, false);
    }
    await events.return();
  });

  it('keeps a change that comes while the last event is handled', async () => {
    const { own, other } = fixture();
    await other.mkdir('/a');
    const events = own.watch('/a');
    await events.next();
    await other.write('/a/b', '');
    assert.equal((await events.next()).done, false);
  });

  it('asks nothing while nothing changes, and looks again after a lost lease', async () => {
    const { own, other, loseLease, reads } = fixture();
    await other.mkdir('/a');
    const events = own.watch('/a');
    await events.next();
    const next = events.next();
    const before = reads();
    await settle();
    assert.equal(reads(), before);
    loseLease();
    assert.equal((await next).done, false);
  });

  it('ends when its signal is aborted', async () => {
    const { own } = fixture();
    const stop = new AbortController();
    const events = own.watch('/', { signal: stop.signal });
    await events.next();
    const next = events.next();
    stop.abort();
    await assert.rejects(next, { code: 'EINTR' });
  });
});
