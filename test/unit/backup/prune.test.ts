import assert from 'node:assert/strict';
import { describe } from 'node:test';
import { chosen, readManifests } from '../../../src/backup/manifests.ts';
import { prune } from '../../../src/backup/prune.ts';
import { missingBackups } from '../../../src/backup/receipts.ts';
import type { Keeping } from '../../../src/backup/retention.ts';
import { msOfInstant } from '../../../src/base/instant.ts';
import { named, test } from '../../support/meta/backup-test.ts';

const DAY_MS = 86_400_000;

describe('a prune', () => {
  test('deletes nothing if the store withholds a backup, or shows none', async (backups) => {
    const { backup } = await backups.create();
    await backups.create();
    const [{ store }, bundles] = [backups.components(), named(backups, 'data/')];
    const get: typeof store.get = async (name, range) =>
      name.endsWith(backup.id) ? undefined : store.get(name, range);
    await assert.rejects(backups.prune(2, { store: { ...store, get } }), /does not give it/);
    await store.delete(named(backups, 'backups/'));
    await assert.rejects(backups.prune(2), /shows data and no backup/);
    assert.deepEqual(named(backups, 'data/'), bundles);
  });

  test('deletes nothing while the manifest of another directory is missing', async (backups, site) => {
    await backups.create();
    const [name] = named(backups, 'backups/');
    const manifest = backups.store.objects.get(name!)!;
    await backups.store.delete([name!]);
    await site.make('/other/');
    for (const _ of [1, 2]) await backups.create({}, false, { path: '/other' });
    await assert.rejects(backups.prune(1), /is missing, so nothing was deleted/);
    await backups.store.put(name!, manifest);
    assert.equal((await backups.prune(1)).kept, 2);
    assert.equal((await backups.verify()).damagedBlocks, 0);
  });

  test('tells the paths of a subtree-restricted client from those of the cluster', async (backups, site) => {
    await site.make('/bob/', '/bob/src/', '/bob/src/f');
    const { backup: first } = await backups.create();
    const asBob = (adopts: boolean) => backups.create({}, adopts, { subtree: '/bob' });
    await assert.rejects(asBob(false), /the last backup of \/src was for the whole tree/);
    await asBob(true);
    const { backup: last } = await asBob(false);
    await backups.prune(1, {}, { force: true });
    assert.deepEqual(
      (await backups.backups()).map(({ id }) => id),
      [first.id, last.id],
    );
  });

  test('hides no missing backup, and feigns none if it or a backup is killed', async (backups) => {
    const { backup } = await backups.create();
    await backups.store.delete(named(backups, 'backups/'));
    for (const run of [() => backups.create(), () => backups.prune(1, {}, { force: true })]) {
      for (let [writes, isDone] = [0, false]; !isDone; writes++) {
        backups.writesLeft = Number.POSITIVE_INFINITY;
        await backups.create();
        await backups.prune(2, {}, { force: true });
        backups.writesLeft = writes;
        isDone = (await run().catch((error: Error) => assert.equal(error.message, 'killed'))) !== undefined;
        assert.deepEqual(await missingBackups(backups.store, await readManifests(backups.store)), [
          backup.id,
        ]);
      }
    }
  });

  test('keeps a whole backup after a wrong bit in a block that no backup had at the last verify', async (backups) => {
    await backups.create();
    // This leaves what a run leaves that is killed before its manifest.
    await backups.store.delete([...named(backups, 'receipts/'), ...named(backups, 'backups/')]);
    for (const name of named(backups, 'data/')) {
      const bytes = backups.store.objects.get(name)!;
      bytes[bytes.length >> 1]! ^= 1;
    }
    await backups.verify();
    await backups.create();
    await backups.prune(1);
    assert.equal((await backups.verify()).damagedBlocks, 0);
  });

  for (const rotten of [0, 1]) {
    test(`keeps a whole backup after a wrong bit in copy ${rotten} of a block, and the loss of the other`, async (backups) => {
      const self = { holder: 'another', process: '', hasEnded: () => false };
      await Promise.all([backups.create({ self }), backups.create({ self })]);
      const bundles = named(backups, 'data/');
      assert.equal(bundles.length, 2);
      backups.store.objects.get(bundles[rotten]!)![50]! ^= 1;
      await backups.verify();
      await backups.store.delete([bundles[1 - rotten]!]);
      await backups.create();
      await backups.prune(1);
      assert.equal((await backups.verify()).damagedBlocks, 0);
    });
  }

  test('keeps the bundles whose copies the store has spoilt', async (backups, site) => {
    await backups.create();
    await site.remove('/src/a');
    await backups.create();
    const { store } = backups.components();
    const put: typeof store.put = (name, bytes) =>
      store.put(name, name.startsWith('data/') ? bytes.toReversed() : bytes);
    await assert.rejects(backups.prune(1, { store: { ...store, put } }), /does not give back data\//);
    assert.equal((await backups.verify()).damagedBlocks, 0);
  });

  test('spares the backups of a replaced cluster, unless it is forced', async (backups, site) => {
    await backups.create();
    for (const path of ['/src/a', '/src/b']) await site.remove(path);
    for (const _ of [1, 2, 3]) {
      await backups.create({ cluster: { identity: 'new', contentKey: '', epoch: '' } }, true);
    }
    const { kept, spared } = await backups.prune(2);
    assert.deepEqual([kept, spared], [3, 1]);
    const manifests = await readManifests(backups.store);
    assert.throws(() => chosen(manifests, undefined), /is of a new cluster, and has no files/);
    assert.equal((await backups.prune(2, {}, { force: true })).kept, 2);
  });

  test('lets no copy of a cluster push out the backups of its original', async (backups) => {
    for (const _ of [1, 2]) await backups.create();
    const original = await backups.backups();
    const cluster = { identity: 'one', contentKey: '', epoch: 'loaded' };
    for (const _ of [1, 2]) await assert.rejects(backups.create({ cluster }), /may be a copy/);
    const { backup: adopted } = await backups.create({ cluster }, true);
    const { backup: last } = await backups.create({ cluster });
    const removedBy = async (keeping: Partial<Keeping>): Promise<string[]> =>
      (await backups.prune(1, {}, keeping)).removed.map(({ id }) => id);
    assert.deepEqual(await removedBy({ onlyOrigin: last }), [adopted.id]);
    assert.deepEqual(await removedBy({}), [original[0]!.id]);
    assert.deepEqual(await removedBy({ onlyOrigin: last, force: true }), [original[1]!.id]);
  });

  test('counts a span back from the newest backup, and writes nothing in a dry run', async (backups, site) => {
    const nowMs = msOfInstant(site.cluster.timers.wallTime());
    for (const days of [120, 105, 100]) await backups.create({ sourceTimeMs: nowMs - days * DAY_MS });
    backups.writesLeft = 0;
    const keptWith = async (force: boolean): Promise<number> =>
      (await prune(backups.components(), { newest: 1, withinMs: 10 * DAY_MS, force }, true)).kept;
    assert.deepEqual([await keptWith(false), await keptWith(true)], [2, 1]);
  });
});
