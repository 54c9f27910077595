import assert from 'node:assert/strict';
import { describe } from 'node:test';
import { entryAt } from '../../../src/backup/browse.ts';
import { repair } from '../../../src/backup/repair.ts';
import { idOf } from '../../../src/backup/repository.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { BlockLost } from '../../../src/ports/block-service.ts';
import { UnreadableObjectError } from '../../../src/ports/object-store.ts';
import type { BackupSite } from '../../support/meta/backup-site.ts';
import { named, test } from '../../support/meta/backup-test.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const blockOfFile = ({ ring }: BackupSite): BlockId => [...ring.keys()][0]!;

describe('damage in a place of backups', () => {
  test('that a repair cannot mend is named: a manifest, and the marker', async (backups) => {
    const { backup } = await backups.create();
    await backups.store.put(`backups/${backup.id}`, new Uint8Array());
    assert.deepEqual((await repair(backups.components(), false)).lostBackups, [backup.id]);
    await backups.store.delete(['ringfs-backup.json']);
    await assert.rejects(backups.create(), /it has backups, but ringfs-backup.json is missing/);
  });

  test('of the only index is named, read past and repaired', async (backups, site) => {
    const { backup } = await backups.create();
    await backups.prune(1);
    const [index] = named(backups, 'index/');
    backups.store.objects.get(index!)![40]! ^= 1;
    const before = new Map(backups.store.objects);
    await backups.restore(backup, '/copy', undefined, new Set());
    assert.deepEqual(await site.tree('/copy'), await site.tree('/src'));
    const planned = await repair(backups.components(), true);
    assert.deepEqual(backups.store.objects, before);
    assert.deepEqual((await backups.verify()).damagedObjects, [index]);
    assert.deepEqual(await repair(backups.components(), false), planned);
    const { damagedBlocks, needsRepair } = await backups.verify();
    assert.deepEqual([damagedBlocks, needsRepair], [0, false]);
  });

  test('of the head of a form hides no other block from a repair', async (backups) => {
    await backups.create();
    await backups.rot(blockOfFile(backups), 13);
    await backups.store.delete(named(backups, 'index/'));
    assert.deepEqual(await repair(backups.components(), false), {
      foundBlocks: 4,
      removedIndexes: [],
      lostBlocks: 1,
      lostBackups: [],
      forgottenBackups: [],
    });
  });

  test('of a file leaves out all its names, wherever the restore is killed', async (backups, site) => {
    await site.commit(op.link(await site.ino('/src/a/f'), await site.ino('/src/b'), 'second'));
    const { backup } = await backups.create();
    await backups.rot(blockOfFile(backups));
    const expected = await site.tree('/src');
    for (const path of ['/a/f', '/b/second']) expected.delete(path);
    for (let commits = 0, isKilled = true; isKilled; commits++) {
      const [to, damaged] = [`/copy${commits}`, new Set<string>()];
      await site.make(`${to}/`);
      isKilled = !(await backups.restore(backup, to, commits, damaged).catch(() => undefined));
      if (isKilled) {
        damaged.clear();
        await backups.restore(backup, to, undefined, damaged);
        assert.ok(damaged.size > 0, `after ${commits} commits`);
      } else assert.deepEqual([...damaged], [`${to}/a/f`, `${to}/b/second`]);
      assert.deepEqual(await site.tree(to), expected);
    }
  });

  test('of a sector costs only the file that lies there', async (backups, _, t) => {
    const { backup } = await backups.create();
    const get = backups.store.get.bind(backups.store);
    const failing: typeof get = (name, range) =>
      name.startsWith('data/') && (range?.length ?? 50_000) >= 50_000
        ? Promise.reject(new UnreadableObjectError('EIO'))
        : get(name, range);
    t.mock.method(backups.store, 'get', failing);
    const damaged = new Set<string>();
    await backups.restore(backup, '/copy', undefined, damaged);
    assert.deepEqual([...damaged, (await backups.verify()).damagedBlocks], ['/copy/a/f', 1]);
  });

  test('of a page costs only its directory, until the next backup', async (backups, site) => {
    const { backup } = await backups.create();
    const repository = await backups.open();
    await backups.rot(idOf((await entryAt(repository, backup, [op.bytes('a')]))!.pages[0]!));
    const damaged = new Set<string>();
    const { files } = await backups.restore(backup, '/copy', undefined, damaged);
    assert.deepEqual([files, ...damaged, await site.text('/copy/b/g')], [1, '/copy/a', '/src/b/g']);
    await backups.create();
    assert.equal((await backups.verify()).damagedBlocks, 0);
  });

  test('of a bundle that is gone or cut short is healed by the next backup', async (backups) => {
    const { objects } = backups.store;
    await backups.create();
    for (const harm of [
      (name: string) => objects.delete(name),
      (name: string) => objects.set(name, objects.get(name)!.slice(0, 999)),
    ]) {
      named(backups, 'data/').forEach(harm);
      await backups.create();
      assert.equal((await backups.verify()).damagedBlocks, 0);
    }
  });
});

describe('a backup of a damaged cluster', () => {
  test('names an unreadable file, saves the others, and replaces no whole backup', async (backups, site) => {
    await backups.create();
    await site.commit(op.write(await site.ino('/src/a/f'), [backups.extent(0)]));
    const fetch = (id: BlockId) => Promise.reject(new BlockLost(id));
    const first = await backups.create({ fetch });
    const { backup } = await backups.create({ fetch });
    const repository = await backups.open();
    assert.deepEqual(
      [(await repository.rootOf(backup)).omitted?.paths, backup.sums!.files],
      [['/src/a/f'], 1],
    );
    assert.ok(
      !op.text(backups.store.objects.get(`backups/${backup.id}`)!).includes('/a/f'),
      'a manifest is not encrypted',
    );
    assert.deepEqual(
      (await backups.prune(1)).removed.map(({ id }) => id),
      [first.backup.id],
    );
    await backups.restore(backup, '/part');
    assert.deepEqual([...(await site.tree('/part')).keys()], ['', '/a', '/b', '/b/g']);
    await backups.restore((await backups.create()).backup, '/copy');
    assert.deepEqual(await site.tree('/copy'), await site.tree('/src'));
    assert.equal((await backups.prune(1)).kept, 1);
  });

  test('goes on past a file that is purged meanwhile', async (backups, site, t) => {
    const { versions, snapshots } = site.admin;
    const holding = versions.holding.bind(versions);
    const purging: typeof holding = (directory, work) =>
      holding(directory, async (snapshot) => {
        await site.remove('/src/b/g');
        await snapshots.purge('/src/b/g');
        return await work(snapshot);
      });
    t.mock.method(versions, 'holding', purging);
    const { backup, omittedPaths } = await backups.create();
    assert.deepEqual([omittedPaths, backup.sums!.files], [['/src/b/g'], 1]);
  });
});
