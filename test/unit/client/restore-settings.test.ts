import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../src/base/errno.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { History } from '../../../src/client/files/history/history.ts';
import { readClients } from '../../../src/core/namespace/client-shelves.ts';
import type { PathSettingsRequest } from '../../../src/gen/ringfs/v1/paths.ts';
import { QuotaKind } from '../../../src/gen/ringfs/v1/usage.ts';
import { storedContent } from '../../../src/protocols/s3/objects/content.ts';
import { SWEEP_CHECK_MS } from '../../../src/server/meta/limits.ts';
import { BackupSite } from '../../support/meta/backup-site.ts';
import { HistorySite } from '../../support/meta/history-site.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const TREE = ['/top/', '/top/p/', '/top/p/f', '/top/p/sub/', '/top/p/sub/g'];
const YEAR_SECONDS = 365 * 86_400;

async function limit(site: HistorySite, path: string, value: number): Promise<void> {
  const target = { kind: QuotaKind.DIRECTORY, id: await site.ino(path) };
  await site.admin.quotas.change({ target, bytes: { value }, force: false });
}

async function configure(site: HistorySite, path: string, name: string): Promise<void> {
  await limit(site, path, 1_000);
  await site.retain(path, YEAR_SECONDS);
  await site.admin.snapshots.setSchedule({ name, path, everySeconds: 60, keep: 2 });
}

/** All settings, as the lists show them. */
async function listed({ admin }: HistorySite): Promise<string[]> {
  const { schedules, history } = await admin.snapshots.overview();
  return [
    ...(await admin.quotas.list()).map(({ path, quota }) => `quota ${quota?.bytes} ${path}`),
    ...history!.retentions.map(({ path, keepSeconds }) => `retention ${keepSeconds} ${path}`),
    ...schedules.map(({ name, path }) => `schedule ${name} ${path}`),
  ].sort();
}

const rootOfClient = async ({ cluster }: HistorySite): Promise<number | undefined> =>
  (await readClients(cluster.machine.store)).clients[0]?.subtree?.ino;

const rollBack = (site: HistorySite, at: string, path = '/top/p') =>
  site.history.restore(path, { at, replace: true });

async function removeForGood(site: HistorySite, path: string): Promise<void> {
  await site.later(7_000);
  await site.remove(path);
  await site.later(7_000);
}

const WAYS: Record<string, (site: HistorySite, at: string) => Promise<unknown>> = {
  'a rollback': rollBack,
  'a rollback of the parent': (site, at) => rollBack(site, at, '/top'),
  'a rollback that is undone': async (site, at) =>
    site.history.clone((await rollBack(site, at)).replaced!, '/top/p', { replace: true }),
  'a rollback of a removed subdirectory': (site, at) =>
    removeForGood(site, '/top/p/sub').then(() => rollBack(site, at)),
  'an undelete': (site) => removeForGood(site, '/top/p').then(() => site.history.undelete('/top/p')),
  'an undelete into the root': (site) => removeForGood(site, '/top').then(() => site.history.undelete('/')),
  'an undelete of one deep file': (site) =>
    removeForGood(site, '/top').then(() => site.history.undelete('/top/p/sub/g')),
  'an undelete into a directory that was made again': async (site, at) => {
    await removeForGood(site, '/top/p');
    await site.make('/top/p/');
    await site.history.undelete('/top/p', { at });
  },
};

describe('the settings of a path', () => {
  for (const [way, restore] of Object.entries(WAYS)) {
    it(`hold after ${way}`, () =>
      HistorySite.run(async (site) => {
        await site.make(...TREE);
        await configure(site, '/top/p', 'outer');
        await configure(site, '/top/p/sub', 'inner');
        await site.retain('/', 0);
        const [before, at] = [await listed(site), await site.later()];
        await restore(site, at);
        assert.deepEqual(await listed(site), before);
        await assert.rejects(site.write('/top/p/sub/big', 'x'.repeat(1_001)), { code: 'EDQUOT' });
        await site.write('/top/p/sub/g', 'new work');
        const afterwards = await site.later();
        await site.write('/top/p/sub/g', 'slip');
        await site.later(3 * SWEEP_CHECK_MS);
        const [outer, inner] = [await site.ino('/top/p'), await site.ino('/top/p/sub')];
        assert.deepEqual(
          (await site.admin.snapshots.list()).map(({ root }) => root),
          [inner, inner, outer, outer],
        );
        await site.history.restore('/top/p/sub/g', { at, to: '/old' });
        await site.history.restore('/top/p/sub/g', { at: afterwards, to: '/new' });
        assert.deepEqual([await site.text('/old'), await site.text('/new')], ['/top/p/sub/g', 'new work']);
        assert.deepEqual((await namespaceFindings(site.cluster.machine.store)).findings, []);
      }));
  }

  it('come back from a snapshot alone, and their rows go with it', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      await limit(site, '/top/p/sub', 500);
      const snapshot = await site.admin.snapshots.take('s', '/top/p', false);
      await site.remove('/top/p');
      await site.cluster.timers.sleep(2 * SWEEP_CHECK_MS);
      const { settings } = await site.history.restore('/top/p', { at: 's' });
      assert.deepEqual(settings, [{ kind: 'quota', path: '/top/p/sub' }]);
      await site.remove('/top/p');
      await site.admin.snapshots.delete(snapshot);
      await site.cluster.timers.sleep(2 * SWEEP_CHECK_MS);
      assert.equal((await site.admin.snapshots.overview()).pastRows, 0);
    }, false));

  it('follow a rename in the lists, and are named if the copy lacks their directory', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE, '/other/');
      const at = await site.later();
      await configure(site, '/other', 'other');
      await site.move('/other', '/top/p/new');
      const { replaced, settings } = await rollBack(site, at);
      assert.deepEqual(
        settings?.map(({ path, problem }) => `${path}: ${problem}`),
        new Array(3).fill('/top/p/new: the copy lacks this directory'),
      );
      assert.equal((await listed(site)).filter((line) => line.endsWith(` ${replaced}/new`)).length, 3);
    }));

  it('are named if their directory was moved aside by hand', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      for (const path of ['/top', '/top/p', '/top/p/sub']) await limit(site, path, 500);
      const at = await site.later();
      await site.move('/top/p', '/top/broken');
      const { settings } = await site.history.restore('/top/p', { at });
      const problem = 'it has followed its directory to another path';
      assert.deepEqual(
        settings,
        ['/top/p', '/top/p/sub'].map((path) => ({ kind: 'quota', path, problem })),
      );
      assert.equal(
        (await site.history.clone('/top/broken', '/top/p', { replace: true })).settings,
        undefined,
      );
    }));

  it('do not displace a newer quota, nor shorten the past of a directory that exists', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      await limit(site, '/top/p', 500);
      await site.retain('/top/p', 600);
      const at = await site.later();
      await removeForGood(site, '/top/p');
      await site.make('/top/p/');
      await limit(site, '/top/p', 900);
      const { settings } = await site.history.undelete('/top/p', { at });
      assert.match(settings![0]!.problem!, /shorter/);
      assert.equal((await listed(site))[0], 'quota 900 /top/p');
    }));
});

describe('a restore that is killed after any of its requests', () => {
  const replace = (history: History, at: string) => history.restore('/top/p', { at, replace: true });
  interface Way {
    readonly prepare?: (site: HistorySite) => Promise<unknown>;
    readonly run: typeof replace;
    /** The leader sees no end of the stream, and another machine repeats the command at once. */
    readonly isRepeated?: true;
    readonly changesLeader?: true;
    readonly fillsIn?: true;
  }
  const remove = (site: HistorySite) => site.remove('/top/p');
  const ways: Record<string, Way> = {
    'a rollback': { run: replace },
    'a rollback that is repeated': { run: replace, isRepeated: true },
    'a rollback under a new leader': { run: replace, changesLeader: true },
    'a rollback name by name': { prepare: (site) => site.clientWith('job', '/top/p'), run: replace },
    'an undelete': { prepare: remove, run: (history, at) => history.undelete('/top/p', { at }) },
    'an undelete into a directory': {
      prepare: remove,
      run: (history, at) => history.undelete('/top', { at }),
      fillsIn: true,
    },
  };

  /** The leader gets only so many requests that change something. False: the command has ended. */
  function killAfter(site: HistorySite, requests: number, way: Way, at: string): Promise<boolean> {
    const { cluster } = site;
    const { network } = cluster;
    let [seen, isAnnounced, changesLeader] = [0, false, way.changesLeader === true];
    return new Promise((resolve, reject) => {
      network.onDeliver = ({ from, to, body }) => {
        if (from !== 'command' || !['commit', 'pathSettings'].includes(body.$case)) return true;
        if (seen === requests) return false;
        if (changesLeader && isAnnounced) {
          changesLeader = false;
          cluster.depose();
          cluster.elect(0);
          return false;
        }
        isAnnounced ||= (body.value as PathSettingsRequest).question?.$case === 'handOver';
        if (++seen < requests) return true;
        // The stream ends while the leader works on the request.
        queueMicrotask(() => {
          if (way.isRepeated !== true) {
            network.partition(
              ['command'],
              cluster.members.map(({ address }) => address),
            );
            network.breakStreams('command', to);
          }
          resolve(true);
        });
        return true;
      };
      way
        .run(site.historyOf(cluster.client('command'), { random: seededRandom(2) }), at)
        .then(() => resolve(false), reject);
    });
  }

  for (const [name, way] of Object.entries(ways)) {
    it(`leaves the settings and the past with the path: ${name}`, async () => {
      const outcomes = new Set<boolean>();
      for (let requests = 1, isKilled = true; isKilled; requests++) {
        await HistorySite.run(async (site) => {
          await site.make(...TREE);
          await configure(site, '/top/p', 'outer');
          await configure(site, '/top/p/sub', 'inner');
          await site.admin.snapshots.take('s', '/top/p/sub', false);
          const [before, old, at] = [await listed(site), await site.ino('/top/p/sub'), await site.later()];
          await way.prepare?.(site);
          isKilled = await killAfter(site, requests, way, at);
          await site.later(way.isRepeated ? 100 : 15_000);
          const isPlaced = ((await site.attr('/top/p/sub'))?.ino ?? old) !== old;
          if (isKilled) outcomes.add(isPlaced);
          if (way.isRepeated || (await site.attr('/top/p')) === undefined) await way.run(site.history, at);
          assert.deepEqual(await listed(site), before, `after ${requests} requests`);
          if (way.fillsIn) return;
          const past = await site.user.snapshots.list({
            name: 's',
            ino: await site.ino('/top/p/sub'),
            byPath: true,
          });
          assert.equal(past.length, 1, `after ${requests} requests`);
        });
      }
      assert.deepEqual([...outcomes], [false, true]);
    });
  }
});

describe('a client with a path', () => {
  it('goes on in the restored tree', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE, '/top/p/sub/a', '/top/p/sub/d/');
      const sub = await site.ino('/top/p/sub');
      await site.write('/top/p/sub/a', 'x'.repeat(600));
      await site.commit(op.setXattr(sub, 'user.old', op.bytes('1')));
      await limit(site, '/top/p/sub', 1_000);
      const client = await site.clientWith('job', '/top/p/sub');
      const [old, at] = [await site.tree('/top/p'), await site.later()];
      // `a` fits again only after `z` has left.
      await site.move('/top/p/sub/a', '/top/p/sub/z');
      await site.commit(
        op.removeXattr(sub, 'user.old'),
        op.setXattr(sub, 'user.new', op.bytes('2')),
        op.setAttr(sub, { mode: 0o700, uid: 9 }),
      );
      const broken = await site.tree('/top/p');
      const { replaced } = await rollBack(site, at);
      assert.deepEqual([await site.tree('/top/p'), await site.tree(replaced!)], [old, broken]);
      assert.equal((await site.attr('/top'))?.size, 2);
      await client.commit([op.mkfile(client.root, 'work')]);
      assert.ok(await site.attr('/top/p/sub/work'));
    }));

  it('loses no file if the rollback fails halfway', (t) =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      await site.make('/top/p/d/');
      await limit(site, '/top/p/d', 500);
      await site.clientWith('job', '/top/p');
      const [old, at] = [await site.tree('/top/p'), await site.later()];
      await site.write('/top/p/f', 'changed');
      const commit = site.admin.commit.bind(site.admin);
      const failing = t.mock.method(site.admin, 'commit', (...[ops, options]: Parameters<typeof commit>) =>
        ops.some(({ body }) => body?.$case === 'rename' && op.text(body.value.name) === 'sub')
          ? Promise.reject(new FsError('ENOSPC'))
          : commit(ops, options),
      );
      const error = String(await rollBack(site, at).catch((thrown: unknown) => thrown));
      assert.equal(await site.text(`/top/${/entries are in (\S+);/.exec(error)?.[1]}/f`), 'changed');
      assert.equal(await site.text('/top/p/sub/g'), '/top/p/sub/g');
      assert.equal((await listed(site))[0], 'quota 500 /top/p/d');
      failing.mock.restore();
      await rollBack(site, at);
      assert.deepEqual(await site.tree('/top/p'), old);
    }));

  it('gets its undeleted directory, but not that of a later tenant', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      await site.clientWith('job', '/top/p');
      await removeForGood(site, '/top/p');
      assert.deepEqual((await site.history.undelete('/top/p')).settings, [
        { kind: 'client', name: 'job', path: '/top/p' },
      ]);
      const [own, at] = [await site.ino('/top/p'), await site.later()];
      assert.equal(await rootOfClient(site), own);
      await removeForGood(site, '/top/p');
      await site.make('/top/p/', '/top/p/private');
      assert.match(
        (await site.history.undelete('/top/p', { at })).settings![0]!.problem!,
        /add the client again/,
      );
      await removeForGood(site, '/top/p');
      await site.history.undelete('/top/p');
      assert.equal(await rootOfClient(site), own);
    }));

  it('keeps the quotas below it, and cannot hand over its own', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      await limit(site, '/top', 900);
      await limit(site, '/top/p', 500);
      const client = await site.clientWith('job', '/top');
      await site.write('/top/p/f', 'good');
      const [before, at] = [await listed(site), await site.later()];
      await site.historyOf(client).restore('/p', { at, replace: true });
      const request = {
        top: await site.ino('/top/p/sub'),
        original: 1,
        moment: 1,
        made: { inos: [], time: client.now() },
      };
      await assert.rejects(client.settings.handOver({ ...request, aside: client.root }), { code: 'EINVAL' });
      await assert.rejects(client.settings.handOver({ ...request, top: 1 }), { code: 'ESTALE' });
      assert.deepEqual(await listed(site), before);
    }));
});

describe('a mounted subdirectory', () => {
  it('stays in a rollback of it or above it, also under a new leader, until it is unmounted', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      const [sub, old, at] = [
        await site.ino('/top/p/sub'),
        await site.tree('/top/p/sub'),
        await site.later(),
      ];
      const mount = await site.cluster.leased('mount');
      await mount.settings.setMounted([sub]);
      for (const path of ['/top/p/sub', '/top']) {
        await site.write('/top/p/sub/g', 'slip');
        assert.equal((await rollBack(site, at, path)).settings, undefined);
        assert.deepEqual([await site.ino('/top/p/sub'), await site.tree('/top/p/sub')], [sub, old]);
        site.cluster.depose();
        site.cluster.elect(0);
        await site.later();
      }
      assert.ok(await site.admin.settings.has(sub));
      await mount.close();
      await rollBack(site, at);
      assert.notEqual(await site.ino('/top/p/sub'), sub);
    }));

  it('is named if it cannot stay', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      const at = await site.later();
      await site.make('/top/p/new/');
      await site.user.settings.setMounted([await site.ino('/top/p/new'), await site.ino('/top/p/sub')]);
      assert.deepEqual((await rollBack(site, at)).settings, [
        { kind: 'mount', path: '/top/p/new', problem: 'the copy lacks this directory' },
      ]);
      await removeForGood(site, '/top/p/sub');
      assert.match((await site.history.undelete('/top/p/sub')).settings![0]!.problem!, /mount it again/);
    }));

  it('of a client with a path counts only inside that path', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      const inos = [await site.ino('/top'), await site.ino('/top/p/sub')];
      await (await site.clientWith('job', '/top/p')).settings.setMounted(inos);
      assert.deepEqual(await Promise.all(inos.map((ino) => site.admin.settings.has(ino))), [false, true]);
    }));
});

describe('a rollback in a quota', () => {
  for (const [path, hasClient] of [
    ['/top/p/sub', false],
    ['/top/p/sub', true],
    ['/top/p/sub/g', false],
  ] as const) {
    it(`fits if its result fits: ${path}${hasClient ? ', with a client' : ''}`, () =>
      HistorySite.run(async (site) => {
        await site.make(...TREE);
        await site.write('/top/p/sub/g', 'g'.repeat(600));
        for (const each of ['/top', '/top/p']) await limit(site, each, 1_000);
        if (hasClient) await site.clientWith('job', path);
        const [old, at] = [await site.tree(path), await site.later()];
        await site.write('/top/p/sub/g', 'b'.repeat(600));
        const broken = await site.tree(path);
        const { replaced } = await rollBack(site, at, path);
        assert.deepEqual([await site.tree(path), await site.tree(replaced!)], [old, broken]);
        assert.equal((await site.attr(replaced!.split('/')[1]!))?.mode, op.DIR | 0o700);
      }));
  }

  for (const limited of ['/top', '/top/p', '/top/p/sub']) {
    it(`changes nothing if its result exceeds that of ${limited}`, () =>
      HistorySite.run(async (site) => {
        await site.make(...TREE);
        await site.write('/top/p/sub/g', 'g'.repeat(600));
        const at = await site.later();
        await site.write('/top/p/sub/g', 'small');
        await limit(site, limited, 500);
        await assert.rejects(rollBack(site, at), { code: 'EDQUOT' });
        assert.deepEqual(
          [(await site.tree('/')).size, await site.text('/top/p/sub/g')],
          [TREE.length + 1, 'small'],
        );
        const lenient = site.history.restore('/top/p', { at, replace: true, lenient: true });
        if (limited === '/top') return await assert.rejects(lenient, { code: 'EDQUOT' });
        assert.deepEqual((await lenient).settings, [{ kind: 'quota', path: limited }]);
        assert.equal(await site.text('/top/p/sub/g'), 'g'.repeat(600));
      }));
  }
});

describe('the copy of an S3 object', () => {
  it('has its ETag, unless a mount had changed the object', () =>
    HistorySite.run(async (site) => {
      const etag = 'a'.repeat(32);
      // More than one commit has room for.
      const names = Array.from({ length: 120 }, (_, at) => `o${at}`);
      await site.make('/src/', ...names.map((name) => `/src/${name}`));
      for (const name of names) {
        const { ino, dataVersion: version } = (await site.attr(`/src/${name}`))!;
        await site.commit(
          op.setXattr(ino, 'user.s3.content', op.bytes(JSON.stringify({ etag, version, ino }))),
        );
      }
      await site.write('/src/o0', 'changed');
      await removeForGood(site, '/src');
      await site.history.undelete('/src');
      await site.history.clone('/src', '/clone');
      const backups = new BackupSite(site);
      await backups.create();
      await backups.restore((await backups.backups())[0]!, '/restored');
      for (const path of ['/src', '/clone', '/restored']) {
        for (const name of names) {
          assert.deepEqual(
            await storedContent(site.user, (await site.attr(`${path}/${name}`))!),
            name === 'o0' ? { changed: true } : { etag },
          );
        }
      }
    }));
});
