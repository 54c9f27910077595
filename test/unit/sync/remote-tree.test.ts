import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { RemoteTree } from '../../../src/sync/remote-tree.ts';
import { Cluster } from '../../support/mount/vfs-fixture.ts';
import { Laptop } from '../../support/sync/laptop.ts';

const DIRECTORIES = 20;

/** A laptop whose sync keeps its listings, and another client. */
async function watching(keepSeconds: number) {
  const cluster = new Cluster();
  cluster.meta.keepHistory(keepSeconds);
  const [laptop, { files: other }] = [new Laptop(cluster), new Laptop(cluster)];
  for (let i = 0; i < DIRECTORIES; i++) await other.write(`/shared/${i}/deep/f`, 'old', { parents: true });
  const clock = { sec: 0, nsec: 0 };
  const kept = new RemoteTree(laptop.files, '/shared', { wallTime: () => clock });
  laptop.kept = kept;
  let listings = 0;
  cluster.meta.hooks.beforeRead = (client, method) => {
    if (client === laptop.mount.meta && method === 'readdir') listings++;
  };
  /** The steps of a run, and how many directories of the cluster it has listed. */
  const run = async (): Promise<[string[], number]> => {
    listings = 0;
    return [await laptop.run(), listings];
  };
  await run();
  await run();
  return { cluster, laptop, other, kept, clock, run };
}

const WHOLE = 1 + 2 * DIRECTORIES;

describe('a sync that keeps its listings', () => {
  it('lists only the directories that have changed, also before their moment', async () => {
    const { other, run } = await watching(60);
    assert.deepEqual(await run(), [[], 0]);
    await other.write('/shared/3/deep/f', 'new');
    await other.write('/elsewhere', 'new');
    assert.deepEqual(await run(), [['download 3/deep/f'], 1]);
  });

  it('walks the tree if its cursor has expired, after an hour, and if another directory has the path', async () => {
    const { cluster, other, clock, run } = await watching(60);
    await cluster.meta.dropMoments();
    await other.write('/shared/3/deep/f', 'new');
    assert.deepEqual(await run(), [['download 3/deep/f'], WHOLE]);
    await run();
    assert.deepEqual(await run(), [[], 0]);
    clock.sec += 3_600;
    assert.deepEqual(await run(), [[], WHOLE]);
    await other.rename('/shared', '/moved');
    await other.symlink('moved', '/shared');
    assert.deepEqual(await run(), [[], WHOLE]);
  });

  it('is woken by leases without history, and by the journal once there is one', async () => {
    const { cluster, other, kept, run } = await watching(0);
    assert.deepEqual(await run(), [[], WHOLE]);
    const events = kept.watch(new AbortController().signal);
    await events.next();
    await other.write('/shared/a', 'a');
    await events.next();
    cluster.meta.keepHistory(60);
    await run();
    await other.write('/shared/b', 'b');
    await other.write('/shared/c', 'c');
    cluster.meta.tick();
    await events.next();
    assert.deepEqual(await run(), [['download b', 'download c'], 1]);
    await cluster.meta.dropMoments();
    // An expired cursor asks for a scan.
    assert.deepEqual((await events.next()).value, { complete: true });
    assert.deepEqual(await run(), [[], WHOLE]);
    await events.return();
  });
});
