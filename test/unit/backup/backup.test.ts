import assert from 'node:assert/strict';
import { describe } from 'node:test';
import { BUNDLE_BYTES, INDEX_INTERVAL_MS, LOCK_AGE_MS_MAX } from '../../../src/backup/limits.ts';
import { Lock } from '../../../src/backup/lock.ts';
import { chosen, MANIFESTS, readManifests } from '../../../src/backup/manifests.ts';
import { putNamed } from '../../../src/backup/named-objects.ts';
import { reachOf } from '../../../src/backup/reach.ts';
import { TreeSaver } from '../../../src/backup/tree-saver.ts';
import { deferred } from '../../../src/base/async.ts';
import { BackupManifest } from '../../../src/gen/ringfs/v1/backup.ts';
import { ObjectStoreError } from '../../../src/ports/object-store.ts';
import type { BackupSite } from '../../support/meta/backup-site.ts';
import { named, test } from '../../support/meta/backup-test.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const OTHERS_LIVE = { self: { holder: 'another', process: 'x', hasEnded: () => false } };

/** Makes a backup with two indexes, and returns the object that lists its content. */
async function prunedToTwoIndexes(backups: BackupSite): Promise<string> {
  const { backup } = await backups.create();
  await backups.prune(1);
  // As a prune of many blocks leaves them.
  const index = (await backups.open()).index;
  const { blocks } = await reachOf(await backups.open(), [backup.page]);
  await backups.store.delete(named(backups, 'index/'));
  const [first] = await index.write(index.bundlesOf(backups.ring.keys()));
  const pages = [...blocks].filter((id) => !backups.ring.has(id));
  await index.write(index.bundlesOf(pages));
  assert.equal((await backups.verify()).damagedBlocks, 0);
  return `index/${first}`;
}

describe('a backup', () => {
  test('sends only new blocks, and does not enter what has not changed or was only moved', async (backups, site, t) => {
    await backups.create();
    await site.write('/src/b/g', 'other');
    const saves = t.mock.method(TreeSaver.prototype, 'save');
    const { sent, backup } = await backups.create({ fetch: () => assert.fail('no block is new') });
    assert.deepEqual(
      saves.mock.calls.map(({ arguments: [, path] }) => op.text(path)),
      ['/src', '/src/a', '/src/b', '/src/b/g'],
    );
    assert.deepEqual([sent.blocks, backup.sums], [3, { files: 2, directories: 3, bytes: 50_005 }]);
    await site.move('/src/a', '/src/b/a');
    await backups.create({ fetch: () => assert.fail('no block is new') });
  });

  test('of a large directory changes one of its pages', async (backups, site) => {
    const ino = await site.ino('/src/b');
    for (let part = 0; part < 4; part++) {
      await site.commit(...Array.from({ length: 250 }, (_, at) => op.mkfile(ino, `${part}-${at}`)));
    }
    const first = await backups.create();
    await site.make('/src/b/0-new');
    const { sent, backup } = await backups.create();
    assert.ok(first.sent.blocks > 6 && sent.blocks === 3, `${first.sent.blocks}, ${sent.blocks}`);
    await assert.rejects(backups.restore(backup, '/copy', 4), /killed/);
    const made = await site.admin.statfs();
    await backups.restore(backup, '/copy');
    assert.deepEqual(await site.tree('/copy'), await site.tree('/src'));
    assert.ok((await site.admin.statfs()).inodes - made.inodes < 600, 'it has gone on');
  });

  test('refuses a place that is not empty, of another cluster, or of a later release', async (backups) => {
    await backups.store.put('photo', Uint8Array.of(1));
    await assert.rejects(backups.create(), /it is not empty, and has no backups: there is photo/);
    assert.deepEqual(named(backups, ''), ['photo']);
    await backups.store.delete(['photo']);
    await backups.create();
    const cluster = { identity: 'two', contentKey: '', epoch: '' };
    await assert.rejects(backups.create({ cluster }), /the backups of another cluster/);
    await assert.rejects(
      backups.create({ cluster: { ...cluster, contentKey: 'k' } }, true),
      /the cluster is encrypted/,
    );
    await backups.create({ cluster }, true);
    await backups.store.put('ringfs-backup.json', op.bytes('{"format":2}'));
    await assert.rejects(backups.create(), /has format version 2/);
  });

  test('with a damaged block names the file, restores nothing, and is healed by the next one', async (backups, site) => {
    const { backup } = await backups.create();
    const [bundle] = named(backups, 'data/');
    backups.store.objects.get(bundle!)![25_000]! ^= 1;
    assert.equal((await backups.verify(true)).damagedBlocks, 0);
    await assert.rejects(backups.restore(backup, '/copy'), /\/copy\/a\/f: data\/.* is damaged/);
    assert.equal(await site.attr('/copy'), undefined);
    const { damagedObjects, affected } = await backups.verify();
    assert.deepEqual([damagedObjects, affected[0]!.paths], [[bundle], ['/src/a/f']]);
    await backups.create();
    await backups.prune(2);
    assert.equal((await backups.verify()).damagedBlocks, 0);
    await backups.restore(backup, '/copy');
    assert.deepEqual(await site.tree('/copy'), await site.tree('/src'));
  });

  test('is not pruned while one that would stay is damaged', async (backups) => {
    await backups.create();
    await backups.create();
    await backups.prune(2);
    for (const prefix of ['index/', 'backups/']) {
      for (const name of named(backups, prefix)) backups.store.objects.get(name)![20]! ^= 1;
      const before = named(backups, '');
      await assert.rejects(backups.prune(1), /is damaged/);
      assert.deepEqual(named(backups, ''), before);
    }
    const manifests = await readManifests(backups.store);
    assert.throws(() => chosen(manifests, undefined), /is damaged, and may be the newest/);
  });

  test('is whole after one of several indexes of a prune was damaged', async (backups, site) => {
    const first = await prunedToTwoIndexes(backups);
    backups.store.objects.get(first)![20]! ^= 1;
    await backups.restore((await backups.create()).backup, '/copy');
    assert.deepEqual(await site.tree('/copy'), await site.tree('/src'));
    assert.equal((await backups.create({ fetch: () => assert.fail('no block is new') })).sent.blocks, 0);
  });

  test('is healed after one of several indexes of a prune was deleted', async (backups, site) => {
    await backups.store.delete([await prunedToTwoIndexes(backups)]);
    const { damagedBlocks, isNoted } = await backups.verify();
    assert.deepEqual([damagedBlocks, isNoted], [1, true]);
    await backups.restore((await backups.create()).backup, '/copy');
    assert.deepEqual(await site.tree('/copy'), await site.tree('/src'));
    assert.equal((await backups.verify()).damagedBlocks, 0);
  });

  test('that lists very many indexes is refused, or is whole after a prune', async (backups) => {
    const { backup } = await backups.create();
    const listing = (first: number, length: number): Promise<string> => {
      const indexes = Array.from({ length }, (_, at) => `${first + at}`.padStart(64, '0'));
      return putNamed(backups.store, MANIFESTS, BackupManifest.encode({ ...backup, indexes }).finish());
    };
    for (const first of [0, 35_000]) await listing(first, 35_000);
    await backups.prune(3);
    assert.equal((await backups.verify()).damagedBlocks, 0);
    await assert.rejects(listing(0, 70_000), /too large/);
  });

  test('gives its space back when it is pruned', async (backups, site) => {
    await backups.create();
    await site.remove('/src/a');
    await backups.create();
    const { bytes, removed } = await backups.prune(1);
    const stored = named(backups, 'data/').reduce(
      (sum, name) => sum + backups.store.objects.get(name)!.length,
      0,
    );
    assert.ok(removed.length === 1 && stored === bytes && bytes < 2_000, `${stored}`);
  });

  test('is pruned on a disk that has no room to repack', async (backups, site) => {
    await site.commit(op.write(await site.ino('/src/b/g'), [backups.extent(0, 50_000)]));
    await backups.create();
    await site.make('/src/large');
    await site.commit(op.write(await site.ino('/src/large'), [backups.extent(0, 200_000)]));
    await backups.create();
    await site.remove('/src/large');
    await site.remove('/src/a');
    const { backup } = await backups.create();
    // A failed backup has left a bundle without an index, and room for only a lock.
    await backups.store.put(`data/00/${'0'.repeat(30)}`, new Uint8Array(10_000));
    const used = (): number =>
      [...backups.store.objects.values()].reduce((sum, { length }) => sum + length, 0);
    const capacity = used() + 200;
    const { store } = backups.components();
    const put: typeof store.put = (name, bytes) =>
      used() + bytes.length > capacity
        ? Promise.reject(new ObjectStoreError('ENOSPC'))
        : store.put(name, bytes);
    for (const bytesMax of [110_000, 60_000]) {
      const { bytes } = await backups.prune(1, { store: { ...store, put } });
      assert.ok(used() < bytesMax && used() - bytes < 2_000, `${bytes} of ${used()}`);
      assert.equal((await backups.verify()).damagedBlocks, 0);
    }
    await backups.restore(backup, '/copy');
    assert.deepEqual(await site.tree('/copy'), await site.tree('/src'));
  });

  test('keeps a new hard link of a file in a directory that has not changed', async (backups, site) => {
    await backups.create();
    await site.commit(op.link(await site.ino('/src/a/f'), await site.ino('/src/b'), 'second'));
    await backups.restore((await backups.create()).backup, '/copy');
    assert.equal(await site.ino('/copy/a/f'), await site.ino('/copy/b/second'));
  });

  test('replaces nothing', async (backups, site) => {
    const { backup } = await backups.create();
    await site.make('/file');
    await assert.rejects(backups.restore(backup, '/src'), /\/src is not empty/);
    await assert.rejects(backups.restore(backup, '/file'), /\/file exists/);
  });

  test('and a prune keep each other out, for as long as they run', async (backups, site) => {
    await backups.create();
    for (const work of ['create', 'prune'] as const) {
      const [begun, end] = [deferred(), deferred()];
      const holding = Lock.holding(backups.components(), work, () => {
        begun.resolve();
        return end.promise;
      });
      await begun.promise;
      if (work === 'create') await site.cluster.timers.sleep(LOCK_AGE_MS_MAX + 1_000);
      await assert.rejects(backups.prune(1, OTHERS_LIVE), /a test is (pruning|making a backup)/);
      if (work === 'create') await backups.create(OTHERS_LIVE);
      else await assert.rejects(backups.create(OTHERS_LIVE), /a test is pruning/);
      end.resolve();
      await holding;
    }
    assert.deepEqual(named(backups, 'locks/'), []);
  });

  test('that has failed lists no bundle after it has given up its lock', async (backups, site) => {
    const ino = await site.ino('/src/a/f');
    await site.commit(op.write(ino, [backups.extent(0), backups.extent(100)]));
    for (const [id, block] of backups.ring) {
      backups.ring.set(id, { ...block, data: new Uint8Array(BUNDLE_BYTES) });
    }
    const { store, timers } = backups.components();
    const [stored, answered] = [deferred(), deferred()];
    const put: typeof store.put = async (name, bytes) => {
      await store.put(name, bytes);
      if (!name.startsWith('data/')) return;
      stored.resolve();
      await answered.promise;
    };
    const stop = new AbortController();
    void stored.promise.then(() => stop.abort(new Error('stopped')));
    await assert.rejects(backups.create({ store: { ...store, put }, signal: stop.signal }), /stopped/);
    await backups.prune(1, {}, { force: true });
    assert.deepEqual(named(backups, 'data/'), []);
    await timers.sleep(INDEX_INTERVAL_MS);
    answered.resolve();
    await timers.sleep(1);
    const index = (await backups.open()).index;
    assert.deepEqual(index.bundlesOf(backups.ring.keys()), []);
  });

  test('that has slept for longer than its lock holds is not finished', async (backups, site) => {
    let sleptSeconds = 0;
    const { timers } = site.cluster;
    const sleepy = {
      nowMs: () => timers.nowMs(),
      after: timers.after.bind(timers),
      sleep: timers.sleep.bind(timers),
      wallTime: () => ({ sec: timers.wallTime().sec + sleptSeconds, nsec: 0 }),
    };
    const onProgress = (): void => {
      sleptSeconds = 3_600;
    };
    await assert.rejects(backups.create({ timers: sleepy, onProgress }), /the lock has expired/);
    assert.deepEqual([...named(backups, 'backups/'), ...named(backups, 'index/')], []);
  });
});
