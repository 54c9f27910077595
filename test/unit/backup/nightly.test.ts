import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { BlockIndex } from '../../../src/backup/block-index.ts';
import { entryAt } from '../../../src/backup/browse.ts';
import { PROBES_MAX, SAMPLED_INDEXES } from '../../../src/backup/limits.ts';
import { idOf, Repository } from '../../../src/backup/repository.ts';
import { TreeSaver } from '../../../src/backup/tree-saver.ts';
import { WALKED_PAGES_MAX } from '../../../src/backup/whole-base.ts';
import { toHex } from '../../../src/base/bytes.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { LEVEL } from '../../../src/core/namespace/level.ts';
import { proposeCommand } from '../../../src/server/meta/replica/propose.ts';
import { BackupSite } from '../../support/meta/backup-site.ts';
import { named, test } from '../../support/meta/backup-test.ts';
import { HistorySite } from '../../support/meta/history-site.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

/** The reason for no base, and the paths that a new backup looks at. */
async function visited(backups: BackupSite, t: TestContext): Promise<(string | undefined)[]> {
  const saves = t.mock.method(TreeSaver.prototype, 'save');
  const { noBase } = await backups.create({ trims: false });
  saves.mock.restore();
  return [noBase, ...saves.mock.calls.map(({ arguments: [, path] }) => op.text(path))];
}

/** Makes a backup that is too large to be walked each night. Returns the page of /src/a. */
async function large(backups: BackupSite): Promise<BlockId> {
  const { site } = backups;
  await site.make('/src/wide/');
  const ino = await site.ino('/src/wide');
  for (let made = 0; made <= WALKED_PAGES_MAX; made += 250) {
    await site.commit(...Array.from({ length: 250 }, (_, at) => op.mkdir(ino, `${made + at}`)));
  }
  const { backup } = await backups.create();
  return idOf((await entryAt(await backups.open(), backup, [op.bytes('a')]))!.pages[0]!);
}

/** Adds an index with so many bundles that no backup needs. */
async function enlarge(backups: BackupSite, count: number): Promise<void> {
  const { store, random } = backups;
  const bundles = Array.from({ length: count }, () => ({
    name: `data/${toHex(random.bytes(1))}/${toHex(random.bytes(15))}`,
    size: 1,
    blocks: [{ id: random.bytes(32), offset: 0, size: 1 }],
  }));
  for (const { name } of bundles) store.objects.set(name, new Uint8Array(1));
  await (await backups.open()).index.write(bundles);
}

describe('a nightly backup', () => {
  test('enters only what has changed, long after history has lost the last one', async (backups, site, t) => {
    assert.equal((await visited(backups, t))[0], 'first');
    await site.retain('/', 60);
    for (const text of ['one', 'two', 'six']) {
      await site.write('/src/b/g', text);
      await site.later(120_000);
    }
    assert.deepEqual(await visited(backups, t), [undefined, '/src', '/src/a', '/src/b', '/src/b/g']);
    assert.deepEqual(await visited(backups, t), [undefined, '/src']);
    await site.move('/src/a', '/src/c');
    assert.deepEqual(await visited(backups, t), [undefined, '/src', '/src/b', '/src/c']);
    assert.deepEqual(await site.admin.snapshots.list(), [], 'it holds nothing');
  });

  it('has no base below level 7, nor one from before that level', (t) =>
    HistorySite.run(
      async (site) => {
        const backups = new BackupSite(site);
        await site.make('/src/', '/src/a/', '/src/a/f');
        await backups.create({ trims: false });
        const all = ['unmarked', '/src', '/src/a', '/src/a/f'];
        assert.deepEqual(await visited(backups, t), all);
        await site.write('/src/a/f', 'unmarked');
        const value = { level: LEVEL.changeMarks };
        await proposeCommand(site.cluster.leader!.replica, { $case: 'raiseLevel', value });
        // A client learns the level when it renews its session.
        await site.cluster.timers.sleep(60_000);
        assert.deepEqual(await visited(backups, t), all);
        assert.deepEqual(await visited(backups, t), [undefined, '/src']);
      },
      false,
      LEVEL.changeMarks - 1,
    ));

  test('learns nothing of a directory outside that of its key', async (_, site) => {
    const client = await site.clientWith('bob', '/src/b');
    const directories = [await site.ino('/src/a'), await site.ino('/src/b')];
    const from = site.user.seenIndex();
    const unchanged = await client.versions.unchanged({ directories, from, to: from });
    assert.deepEqual([...unchanged!], directories.slice(1));
    assert.equal(await client.versions.unchanged({ directories, from, to: 2 ** 50 }), undefined);
  });

  test('reads no unchanged page of a large backup, also after a prune', async (backups, site, t) => {
    const page = await large(backups);
    const reads = t.mock.method(Repository.prototype, 'page');
    const count = (): number => reads.mock.calls.filter(({ arguments: [id] }) => id === page).length;
    await site.write('/src/b/g', 'other');
    await backups.create();
    assert.equal(count(), 0);
    await backups.prune(1);
    assert.equal(count(), 1, 'a prune walks what stays, and compares only what differs');
    await backups.create();
    assert.equal(count(), 1);
  });

  const HARMS: Readonly<Record<string, (backups: BackupSite, page: BlockId) => Promise<unknown>>> = {
    'a lost index': (backups) => backups.store.delete(named(backups, 'index/').slice(0, 1)),
    'a lost bundle': (backups) => backups.store.delete(named(backups, 'data/').slice(0, 1)),
    'a wrong bit that verify has found': async (backups) => {
      await backups.rot([...backups.ring.keys()][0]!);
      await backups.verify();
    },
    'a wrong bit in a page that it needs': async (backups, page) => {
      await backups.rot(page);
      await backups.site.make('/src/a/new');
    },
  };
  for (const [name, harm] of Object.entries(HARMS)) {
    test(`of a large tree is whole after ${name}, also after a prune`, async (backups) => {
      const page = await large(backups);
      await backups.prune(1);
      await harm(backups, page);
      const { backup } = await backups.create();
      const { affected } = await backups.verify();
      assert.ok(affected.every((each) => each.backup.id !== backup.id));
    });
  }

  test('probes few bundles of a large place, but each one that is gone', async (backups, _, t) => {
    const { store } = backups;
    await backups.create();
    const own = named(backups, 'data/');
    await enlarge(backups, 4 * PROBES_MAX);
    await store.delete(own);
    const gets = t.mock.method(store, 'get');
    assert.equal((await backups.create()).noBase, 'damaged');
    assert.ok(gets.mock.callCount() < 1.1 * PROBES_MAX, `${gets.mock.callCount()} requests`);
    assert.equal((await backups.verify(true)).damagedBlocks, 0);
  });
});

describe('a backup in a large place', () => {
  /** The last backup has new bundles. Returns it, and the names of the objects of the first. */
  async function prepared(backups: BackupSite) {
    await backups.create();
    const [bundles, indexes] = [named(backups, 'data/'), named(backups, 'index/')];
    await enlarge(backups, PROBES_MAX);
    await backups.site.write('/src/b/g', 'other');
    return { last: (await backups.create()).backup, bundle: bundles[0]!, index: indexes[0]! };
  }

  test('loads no index while the directory and the place are unchanged', async (backups, site, t) => {
    const { last } = await prepared(backups);
    const loads = t.mock.method(BlockIndex, 'load');
    await site.make('/elsewhere');
    await backups.create();
    const { backup, noBase } = await backups.create();
    assert.deepEqual([loads.mock.callCount(), noBase, toHex(backup.page)], [0, undefined, toHex(last.page)]);
    await site.write('/src/b/g', 'third');
    assert.deepEqual(await visited(backups, t), [undefined, '/src', '/src/a', '/src/b', '/src/b/g']);
    await backups.prune(1);
    assert.deepEqual((await backups.verify()).affected, []);
  });

  test('sees a change of its top directory alone', async (backups, site) => {
    await prepared(backups);
    await site.commit(op.setAttr(await site.ino('/src'), { mode: 0o701 }));
    const { backup } = await backups.create();
    assert.equal((await (await backups.open()).rootOf(backup)).attr.mode & 0o777, 0o701);
  });

  type Harm = (backups: BackupSite, own: { bundle: string; index: string }) => unknown;
  const HARMS: Readonly<Record<string, Harm>> = {
    'a lost index': ({ store }, { index }) => store.delete([index]),
    'a damaged index': ({ store }, { index }) => store.objects.set(index, new Uint8Array(9)),
    'a lost bundle': ({ store }, { bundle }) => store.delete([bundle]),
    'a cut bundle': ({ store }, { bundle }) => store.objects.set(bundle, new Uint8Array(9)),
    'a note of damage': async (backups) => {
      await backups.rot([...backups.ring.keys()][0]!);
      await backups.verify();
    },
  };
  for (const [name, harm] of Object.entries(HARMS)) {
    test(`of an unchanged directory is whole after ${name}`, async (backups) => {
      await harm(backups, await prepared(backups));
      const { backup, sent } = await backups.create();
      const { affected } = await backups.verify();
      assert.ok(sent.blocks > 0 && affected.every((each) => each.backup.id !== backup.id));
    });
  }

  test('notices each lost bundle and index, also outside its sample', async (backups, _, t) => {
    await prepared(backups);
    for (let more = 0; more < 4 * SAMPLED_INDEXES; more++) await enlarge(backups, 1);
    const loads = t.mock.method(BlockIndex, 'load');
    for (const folder of ['data/', 'index/']) {
      await backups.create();
      const name = named(backups, folder).at(-1)!;
      const [bytes, before] = [backups.store.objects.get(name)!, loads.mock.callCount()];
      await backups.store.delete([name]);
      await backups.create();
      assert.equal(loads.mock.callCount(), before + 1, name);
      backups.store.objects.set(name, bytes);
    }
  });
});
