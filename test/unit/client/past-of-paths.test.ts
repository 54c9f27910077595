import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { purge } from '../../../src/library/purge.ts';
import { SWEEP_CHECK_MS } from '../../../src/server/meta/limits.ts';
import { HistorySite } from '../../support/meta/history-site.ts';
import { errnoOf, pastMountOf, textAt } from '../../support/mount/past-mount.ts';
import { USER } from '../../support/mount/vfs-fixture.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const TREE = ['/a/', '/a/d/', '/a/d/sub/', '/a/d/sub/f'];
const FILE = '/a/d/sub/f';

/** What a user who owns nothing reads on a new mount, or the errno. */
const read = (site: HistorySite, path: string): Promise<string> =>
  textAt(pastMountOf(site), USER, path).catch(errnoOf);

/** As an editor does. */
async function save(site: HistorySite, path = FILE, uid = 5): Promise<void> {
  await site.commit(op.makeNode(...(await site.entry(`${path}~`)), op.REG | 0o666, { uid }));
  await site.move(`${path}~`, path);
}

const chmod = async (site: HistorySite, path: string, mode: number) =>
  site.commit(op.setAttr(await site.ino(path), { mode }));

const REPLACEMENTS: Record<string, (site: HistorySite, at: string) => Promise<unknown>> = {
  'a save by another user': (site) => save(site, FILE, 6),
  'a rollback': (site, at) => site.history.restore('/a/d', { at, replace: true }),
  'an undelete': (site, at) => site.remove('/a').then(() => site.history.undelete('/a', { at })),
};

const CLOSINGS: Record<string, (site: HistorySite) => Promise<unknown>> = {
  'chmod of the file': (site) => chmod(site, FILE, 0o600),
  'chmod of a directory above': (site) => chmod(site, '/a/d', 0o700),
  'chmod and removal': async (site) => {
    await site.later();
    await chmod(site, FILE, 0o600);
    await site.remove(FILE);
  },
};

async function makeOwnedTree(site: HistorySite): Promise<void> {
  await site.make(...TREE);
  for (const path of TREE) await site.commit(op.setAttr(await site.ino(path), { uid: 5 }));
  // History shows a replaced file only to its writers.
  await chmod(site, FILE, 0o666);
  await site.admin.snapshots.take('s', '/a/d', false);
}

describe('the past of a path', () => {
  for (const [replacement, replace] of Object.entries(REPLACEMENTS)) {
    for (const [closing, close] of Object.entries(CLOSINGS)) {
      it(`is open after ${replacement}, until ${closing}`, () =>
        HistorySite.run(async (site) => {
          await makeOwnedTree(site);
          const at = await site.later();
          const ways = [`/.snapshots/${at}${FILE}`, '/a/d/.snapshots/s/sub/f', `/a/d/sub/.snapshots/${at}/f`];
          await replace(site, at);
          for (const way of ways) assert.equal(await read(site, way), FILE, way);
          await close(site);
          for (const way of ways) assert.equal(await read(site, way), 'EACCES', way);
        }));
    }
  }

  it('is found and closed with a snapshot alone', () =>
    HistorySite.run(async (site) => {
      await makeOwnedTree(site);
      await site.history.restore('/a/d', { at: 's', replace: true });
      await site.cluster.timers.sleep(2 * SWEEP_CHECK_MS);
      assert.equal(await read(site, '/a/d/sub/.snapshots/s/f'), FILE);
      await chmod(site, FILE, 0o600);
      assert.equal(await read(site, '/a/d/sub/.snapshots/s/f'), 'EACCES');
    }, false));

  it('is not shown in a directory that mkdir has made again', () =>
    HistorySite.run(async (site) => {
      await makeOwnedTree(site);
      await site.history.restore('/a/d', { at: 's', replace: true });
      await site.later();
      await site.remove('/a/d/sub');
      await site.make('/a/d/sub/');
      assert.equal(await read(site, '/a/d/sub/.snapshots/s/f'), 'ENOENT');
    }));
});

describe('the purge of a path', () => {
  const purged = (site: HistorySite, path: string) => purge(site.admin.snapshots, path, {});

  it('names each other path that loses versions', () =>
    HistorySite.run(async (site) => {
      await site.make(
        '/in/',
        '/out/',
        '/in/moved',
        '/in/linked',
        '/in/dir/',
        '/in/dir/f',
        '/in/stayed',
        '/out/came',
      );
      await site.commit(op.link(await site.ino('/in/linked'), await site.ino('/out'), 'link'));
      await site.later();
      for (const name of ['moved', 'dir']) await site.move(`/in/${name}`, `/out/${name}`);
      await site.move('/out/came', '/in/came');
      await site.later();
      for (const path of ['/in', '/out']) await site.remove(path);
      const { otherPaths } = await purge(site.admin.snapshots, '/in', { confirm: () => false });
      assert.deepEqual(otherPaths, ['/out/came', '/out/dir/f', '/out/link', '/out/moved']);
    }));

  it('names the directory of many such paths', () =>
    HistorySite.run(async (site) => {
      await site.make('/old/', ...Array.from({ length: 110 }, (_, at) => `/old/${at}`));
      await site.later();
      await site.move('/old', '/new');
      await site.later();
      await site.remove('/new');
      assert.deepEqual((await purged(site, '/new')).otherPaths, ['/old/']);
    }));

  for (const path of ['/new', '/new/env']) {
    it(`${path} names what an editor left under the earlier name of the directory`, () =>
      HistorySite.run(async (site) => {
        await site.make('/old/', '/old/env');
        await site.later();
        await save(site, '/old/env');
        await site.later();
        await site.move('/old', '/new');
        await site.later();
        await site.remove('/new');
        assert.match((await purged(site, path)).remains.join(), /^\/old\/env was deleted or replaced/);
        await purged(site, '/old/env');
        assert.deepEqual((await purged(site, path)).remains, []);
      }));
  }

  it('names a deleted copy of inline content', () =>
    HistorySite.run(async (site) => {
      await site.make('/a-password', '/unrelated');
      await site.history.clone('/a-password', '/copy');
      await site.later();
      for (const path of ['/a-password', '/copy']) await site.remove(path);
      assert.deepEqual((await purged(site, '/a-password')).remains, [
        '/copy shares stored content with it, now or in its past',
      ]);
    }));

  it('takes nothing that got there after its plan', () =>
    HistorySite.run(async (site) => {
      await site.make('/secret', '/contract');
      await chmod(site, '/contract', 0o666);
      const at = await site.later();
      await site.write('/contract', 'signed');
      await site.remove('/secret');
      const confirm = (): Promise<boolean> => site.move('/contract', '/secret').then(() => true);
      assert.match(
        (await purge(site.admin.snapshots, '/secret', { confirm })).remains.join(),
        /after the plan: 1/,
      );
      assert.equal(await read(site, `/.snapshots/${at}/secret`), 'ENODATA');
      assert.equal(await read(site, `/.snapshots/${at}/contract`), '/contract');
    }));
});
