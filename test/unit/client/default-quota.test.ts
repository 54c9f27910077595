import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { Quotas } from '../../../src/library/quotas.ts';
import { DEFAULT_ACCOUNTS_MAX, QuotaTable } from '../../../src/server/meta/leader/usage/quota-table.ts';
import { MountScene, type SceneMount } from '../../support/meta/mount-scene.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import { mkdir, mkfile, owned } from '../../support/namespace/namespace-ops.ts';

const EDQUOT = { code: 'EDQUOT' };
const as = (uid: number) => ({ caller: { uid, gid: 100, pid: 1 } });

interface Site {
  readonly scene: MountScene;
  readonly quotas: Quotas;
  /** It works ahead in `d`. */
  readonly a: SceneMount;
  readonly d: Ino;
}

const site = (work: (site: Site) => Promise<void>) => (): Promise<void> =>
  MountScene.run(async (scene) => {
    const a = await scene.mount('a');
    const quotas = new Quotas((await scene.mount('admin', { worksAhead: false })).meta);
    await a.files.mkdir('/d');
    await work({ scene, quotas, a, d: await a.busyIn('/d') });
    await a.meta.durable();
    assert.equal(a.meta.stats().changesLost, 0);
    assert.deepEqual((await namespaceFindings(scene.cluster.machine.store)).findings, []);
  });

describe('the default quota', () => {
  it(
    'gives each user but root its own room, under a delegation and after a new leader',
    site(async ({ scene, quotas, a, d }) => {
      await a.put(d, 'before', 400, as(1));
      await quotas.setDefault({ bytes: 1000 });
      await a.put(d, 'one', 600, as(1));
      assert.ok(a.meta.isExclusive(d));
      await assert.rejects(a.put(d, 'more', 1, as(1)), {
        ...EDQUOT,
        reason: 'the quota of bytes of user 1 is used up',
      });
      await a.put(d, 'two', 1000, as(2));
      await a.put(d, 'root', 5000, as(0));
      scene.cluster.elect(1);
      await assert.rejects(a.put(d, 'three', 1001, as(3)), EDQUOT);
      await assert.rejects(a.put(d, 'later', 1, as(2)), EDQUOT);
    }),
  );

  it(
    'judges a chown',
    site(async ({ quotas, a, d }) => {
      const ino = await a.put(d, 'f', 2000);
      await quotas.setDefault({ bytes: 1000 });
      await assert.rejects(a.vfs.setattr(as(0), ino, { uid: 1 }), EDQUOT);
    }),
  );

  it(
    'yields to each own limit, and holds again without it',
    site(async ({ quotas, a, d }) => {
      await quotas.setDefault({ bytes: 1000, files: 2 });
      const own = await quotas.set({ uid: 1 }, { bytes: 3000 });
      assert.deepEqual([own.bytes, own.files, own.fromDefault], [3000, 2, ['files']]);
      await a.put(d, 'f', 3000, as(1));
      await a.put(d, 'g', 0, as(1));
      await assert.rejects(a.put(d, 'h', 0, as(1)), EDQUOT);
      await quotas.setDefault({ files: 5 });
      assert.deepEqual(
        (await quotas.list()).map(({ type, id, files }) => [type, id, files]),
        [['user', 1, 5]],
      );
      await quotas.remove({ uid: 1 });
      const [now] = await quotas.get({ uid: 1 });
      assert.deepEqual([now.bytes, now.usedBytes, now.fromDefault], [1000, 3000, ['bytes', 'files']]);
      await assert.rejects(quotas.remove({ uid: 1 }), { code: 'ENODATA' });
      await assert.rejects(a.put(d, 'i', 1, as(1)), EDQUOT);
      assert.deepEqual(await quotas.setDefault({ bytes: null, files: null }), { bytes: null, files: null });
      await a.put(d, 'j', 1, as(1));
      assert.equal(a.meta.credit.isNeeded, false);
    }),
  );

  it(
    'needs force only if it would bind a user who has more',
    site(async ({ quotas, a, d }) => {
      await a.put(d, 'root', 5000);
      await a.put(d, 'one', 2000, as(1));
      await assert.rejects(quotas.setDefault({ bytes: 1000 }), {
        reason: 'user 1 has 2000 bytes, more than the limit of 1000',
      });
      assert.deepEqual(await quotas.getDefault(), { bytes: null, files: null });
      await quotas.set({ uid: 1 }, { bytes: 2000 });
      await quotas.setDefault({ bytes: 1000 });
      await quotas.setDefault({ files: 0 }, { force: true });
      assert.deepEqual(await quotas.getDefault(), { bytes: 1000, files: 0 });
    }),
  );

  it(
    'is what df shows to a user',
    site(async ({ quotas, a, d }) => {
      await quotas.setDefault({ files: 40 });
      assert.equal((await a.vfs.statfs(as(7), d)).files, 40);
      assert.ok((await a.vfs.statfs(as(0), d)).files > 40);
    }),
  );

  it('keeps the books of a user with credit while the idle accounts of others are dropped', (t) =>
    site(async ({ scene, quotas, a, d }) => {
      const spy = t.mock.method(QuotaTable.prototype, 'ofOwner');
      await quotas.setDefault({ bytes: 1000 });
      await a.put(d, 'f', 100, as(1));
      const table = spy.mock.calls.at(-1)!.this as QuotaTable;
      spy.mock.restore();
      const [account] = table.ofOwner(2);
      for (let uid = 2; uid < DEFAULT_ACCOUNTS_MAX + 10; uid++) table.ofOwner(2 * uid);
      assert.ok(table.size < 100);
      assert.equal(table.ofOwner(2)[0], account);
      await (await scene.mount('b')).put(ROOT_INO, 'g', 900, as(1));
      await assert.rejects(a.put(d, 'h', 1, as(1)), EDQUOT);
    })());
});

describe('the lists of usage', () => {
  it(
    'have the largest first, with changes that a mount has only answered',
    site(async ({ quotas, a, d }) => {
      await quotas.setDefault({ bytes: 9000 });
      await quotas.set({ gid: 100 }, { files: 50 });
      await a.put(d, 'a', 10, as(1));
      await a.put(d, 'b', 10, as(1));
      await a.put(d, 'c', 500, as(2));
      const rows = async (options = {}) =>
        (await quotas.usageByUser(options)).entries.map((each) => [each.id, each.usedBytes, each.bytes]);
      assert.deepEqual(await rows(), [
        [2, 500, 9000],
        [1, 20, 9000],
        [0, 0, null],
      ]);
      for (const name of ['e', 'f', 'g']) await a.put(d, name, 0, as(1));
      assert.deepEqual(await rows({ sort: 'files', limit: 1 }), [[1, 20, 9000]]);
      const { entries, count } = await quotas.usageByGroup({ limit: 1 });
      assert.deepEqual(
        [count, entries.map((each) => [each.id, each.usedBytes, each.files])],
        [2, [[100, 520, 50]]],
      );
    }),
  );

  it(
    'have each subdirectory of a directory that takes several pages, and list no names for the client',
    site(async ({ scene, quotas, a }) => {
      const other = await scene.mount('other', { worksAhead: false });
      const parent = (await other.meta.commit([mkdir(ROOT_INO, 'wide')])).results[0]!.ino;
      for (let first = 0; first < 1500; first += 250) {
        await other.meta.commit(Array.from({ length: 250 }, (_, n) => mkdir(parent, `s${first + n}`)));
      }
      await a.files.write('/wide/s999/deep/f', 'x'.repeat(70), { parents: true });
      await a.files.write('/wide/z', 'x'.repeat(5));
      await quotas.set({ path: '/wide/s999' }, { bytes: 100 });
      const listings = scene.cluster.count('readDir');
      const { entries, count, total } = await quotas.usageByDirectory('wide/', { limit: 2 });
      assert.equal(listings(), 0);
      assert.deepEqual([count, entries.length, total?.path, total?.usedBytes], [1500, 2, '/wide', 75]);
      assert.deepEqual(
        [entries[0]?.path, entries[0]?.usedBytes, entries[0]?.usedFiles, entries[0]?.bytes],
        ['/wide/s999', 70, 2, 100],
      );
      assert.equal((await quotas.usageByDirectory('/wide/s1')).count, 0);
      await assert.rejects(quotas.usageByDirectory('/wide/z'), { code: 'ENOTDIR' });
    }),
  );

  it(
    'have each of more users than a page takes',
    site(async ({ scene, quotas }) => {
      const { meta } = await scene.mount('other', { worksAhead: false });
      for (let first = 1; first <= 8500; first += 500) {
        await meta.commit(
          Array.from({ length: 500 }, (_, n) => owned(mkfile(ROOT_INO, `f${first + n}`), first + n)),
        );
      }
      const { entries } = await quotas.usageByUser();
      assert.deepEqual(
        entries.map(({ id }) => id),
        Array.from({ length: 8501 }, (_, id) => id),
      );
    }),
  );
});
