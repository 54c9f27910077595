import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { fromHex } from '../../../src/base/bytes.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import type { History } from '../../../src/client/files/history/history.ts';
import { CONTENT_RECORD } from '../../../src/core/namespace/paths/content-record.ts';
import { all, HistorySite } from '../../support/meta/history-site.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

/** What happened to a path, newest first. A version is its size. */
const eventsOf = async (history: History, path: string): Promise<(string | number)[]> =>
  (await all(history.versions(path))).map(({ event, info }) => (event === 'version' ? info!.size : event));

describe('the versions of a path', () => {
  it('are of all files that had it, with who made them and where they can be read', () =>
    HistorySite.run(async (site) => {
      const steps = [
        () => site.write('/f', '1'),
        () => site.write('/f', '22'),
        () => site.write('/new', '333').then(() => site.move('/new', '/f')),
        () => site.move('/f', '/g'),
        () => site.write('/f', '4444'),
        () => site.remove('/f'),
      ];
      for (const step of steps) await step().then(() => site.later());
      assert.deepEqual(await eventsOf(site.history, '/f'), ['deleted', 4, 'moved', 3, 2, 1]);
      const versions = await all(site.history.versions('/f'));
      assert.deepEqual(new Set(versions.map(({ client, uid }) => `${client} ${uid}`)), new Set(['user 7']));
      const times = versions.map(({ time }) => Number(time));
      assert.deepEqual(times, times.toSorted().reverse());
      await site.history.restore('/f', { at: versions[4]!.at! });
      assert.equal(await site.text('/f'), '22');
      assert.deepEqual(await eventsOf(site.history, '/none/f'), []);
    }));

  it('come in pages that neither lose nor repeat one', () =>
    HistorySite.run(async (site) => {
      const expected: (string | number)[] = [];
      for (let size = 1; size <= 60; size++) {
        await site.write('/f', 'x'.repeat(size)).then(() => site.later(1_200));
        if (size % 3 === 0) await site.remove('/f').then(() => site.later(1_200));
        expected.unshift(...(size % 3 === 0 ? ['deleted', size] : [size]));
      }
      const requests = site.cluster.count('readVersions');
      assert.deepEqual(await eventsOf(site.history, '/f'), expected);
      assert.ok(requests() > 1);
    }));

  it('include those of snapshots, once each, also without history', async () => {
    for (const keepsHistory of [true, false]) {
      await HistorySite.run(async (site) => {
        await site.make('/d/');
        for (const [name, text] of [['one', '1'], ['again'], ['two', '22']] as const) {
          if (text !== undefined) await site.write('/d/f', text);
          await site.cluster.timers.sleep(2_000);
          await site.admin.snapshots.take(name, '/d', false);
        }
        await site.remove('/d');
        const versions = await all(site.history.versions('/d/f'));
        assert.deepEqual(
          versions.map(({ event, snapshots }) => [event, ...snapshots]),
          [['deleted'], ['version', 'two'], ['version', 'again', 'one']],
        );
        await site.history.undelete('/d/f');
        assert.equal(await site.text('/d/f'), '22');
      }, keepsHistory);
    }
  });

  it('of a directory come with the names that it has lost', () =>
    HistorySite.run(async (site) => {
      const names = Array.from({ length: 70 }, (_, i) => `n${100 + i}`);
      await site.make('/d/', '/d/again', '/d/moved', '/d/stays', '/d/sub/');
      const d = await site.ino('/d');
      await site.commit(...names.map((name) => op.mkfile(d, name)));
      await site.later();
      await site.commit(...[...names, 'again'].map((name) => op.unlink(d, name)), op.rmdir(d, 'sub'));
      await site.move('/d/moved', '/moved');
      await site.make('/d/again');
      const lost = await all(site.history.deleted('/d'));
      assert.deepEqual(
        lost.map(({ event, pathText }) => `${event} ${pathText}`),
        ['moved /d/moved', ...names.map((name) => `deleted /d/${name}`), 'deleted /d/sub'],
      );
      assert.deepEqual([lost[0]?.client, lost[0]?.info?.size, lost.at(-1)?.type], ['user', 8, 'directory']);
    }));
});

describe('a diff', () => {
  it('has the changes of a mount that needs long to send them', () =>
    HistorySite.run(async (site) => {
      const { network, timers } = site.cluster;
      await site.make('/p/', '/p/d/');
      const [mount, directory] = [site.cluster.client('mount', { worksAhead: true }), await site.ino('/p/d')];
      await mount.commit([op.mkfile(directory, 'first')]);
      const from = await site.later(3_000);
      await mount.readdir(directory, op.bytes(''), 100, true);
      network.onDeliver = ({ from, body }) => from !== 'mount' || body.$case !== 'commit';
      await mount.commit([op.mkfile(directory, 'last')]);
      timers.after(3_000, () => {
        network.onDeliver = () => true;
      });
      const differences = await site.history.diff('/p', { from });
      assert.deepEqual(
        differences.map(({ pathText }) => pathText),
        ['/p/d/last'],
      );
    }));

  const linesOf = async (...asked: [History, ...Parameters<History['diff']>]): Promise<string[]> =>
    (await asked[0].diff(asked[1], asked[2])).map(({ change, fromText, pathText, aspects }) =>
      [change, fromText, pathText, ...aspects].filter(Boolean).join(' '),
    );

  it('lists only the directories below which the journal has changes', () =>
    HistorySite.run(async (site) => {
      for (let i = 0; i < 30; i++) await site.make(`/d${i}/`, `/d${i}/sub/`, `/d${i}/sub/f`);
      const from = await site.later();
      await site.write('/d3/sub/f', 'new');
      await site.move('/d4', '/renamed');
      const to = await site.later();
      const reads = site.cluster.count('readAt');
      const lines = ['changed /d3/sub/f content mtime', 'renamed /d4 /renamed'];
      assert.deepEqual(await linesOf(site.history, '/', { from, to }), lines);
      assert.ok(reads() <= 20, `${reads()} reads`);
    }));

  it('finds a restored S3 object the same, although its record names the new inode', () =>
    HistorySite.run(async (site) => {
      await site.make('/d/', '/d/object');
      const ino = await site.ino('/d/object');
      const record = { etag: 'e', version: (await site.admin.getattr(ino)).dataVersion, ino };
      await site.commit(op.setXattr(ino, CONTENT_RECORD, op.bytes(JSON.stringify(record))));
      const from = await site.later();
      await site.remove('/d/object');
      await site.history.restore('/d/object', { at: from });
      assert.deepEqual(await linesOf(site.history, '/d', { from }), []);
      await site.commit(op.setXattr(await site.ino('/d/object'), CONTENT_RECORD, op.bytes('{}')));
      assert.deepEqual(await linesOf(site.history, '/d', { from }), ['changed /d/object xattrs']);
    }));

  it('compares snapshots without history, and reads bytes only where nothing else can tell', () =>
    HistorySite.run(async (site) => {
      await site.make('/d/', '/d/compacted', '/d/forged', '/d/gone');
      await site.admin.snapshots.take('s', '/d', false);
      for (const [path, text] of [
        ['/d/compacted', '/d/compacted'],
        ['/d/forged', '/d/FORGED'],
      ] as const) {
        const blockId = fromHex(await site.blocks.put(op.bytes(text)));
        const extent = { ...op.block(0, text.length, 0, 0, text.length), blockId };
        await site.commit(op.write(await site.ino(path), [extent], { keepTimes: true }));
      }
      await site.remove('/d/gone');
      assert.deepEqual(await linesOf(site.history, '/d', { from: 's' }), [
        'changed /d/forged content',
        'removed /d/gone',
      ]);
      await assert.rejects(site.history.diff('/', { from: 's' }), {
        code: 'ENOENT',
        message: /has only \/d/,
      });
      await assert.rejects(site.history.diff('/d/none', { from: 's' }), { code: 'ENOENT', path: '/d/none' });
    }, false));
});

describe('the past of a key with a path', () => {
  const ways = {
    'of a client': async (site: HistorySite) => site.historyOf(await site.clientWith('guest', '/home')),
    'of a visitor of a gateway': async (site: HistorySite) =>
      site.history.forVisitor({ root: await site.ino('/home'), added: site.cluster.timers.wallTime() }),
  };
  for (const [way, historyFor] of Object.entries(ways)) {
    it(`has nothing from outside or from before the key, and no names of others: ${way}`, () =>
      HistorySite.run(async (site) => {
        await site.make('/home/', '/home/early', '/home/f', '/home/leaves', '/secret');
        const early = await site.later();
        await site.admin.snapshots.take('early', '/', false);
        await site.remove('/home/early');
        await site.write('/home/f', '1');
        await site.later();
        const history = await historyFor(site);
        await site.make('/other');
        const from = await site.later();
        await site.write('/secret', '22');
        await site.move('/secret', '/home/came');
        await site.move('/home/leaves', '/left');
        await site.write('/home/f', '333');
        await site.later();

        const events = await Promise.all(
          ['f', 'came', 'leaves', 'early', 'secret'].map((path) => eventsOf(history, path)),
        );
        assert.deepEqual(events, [[3, 1], [2], ['deleted', 12], [], []]);
        const lost = await all(history.deleted('/'));
        assert.deepEqual(
          lost.map(({ event, name }) => `${event} ${name}`),
          ['deleted leaves'],
        );
        const authors = [...lost, ...(await all(history.versions('f')))].map(({ client, uid }) => [
          client,
          uid,
        ]);
        assert.deepEqual(authors, [
          [undefined, 7],
          [undefined, 7],
          [undefined, undefined],
        ]);
        const differences = (await history.diff('/', { from })).map(
          ({ change, pathText }) => `${change} ${pathText}`,
        );
        assert.deepEqual(differences, ['added /came', 'changed /f', 'removed /leaves']);
        for (const at of [early, 'early']) {
          await assert.rejects(history.restore('early', { at }), { code: 'ENOENT' });
          await assert.rejects(history.diff('/', { from: at }), { code: 'ENOENT' });
        }
        await assert.rejects(history.undelete('early'), { code: 'ENOENT' });
        await history.undelete('leaves');
        await history.clone('/', '/copy');
        assert.deepEqual([...(await site.tree('/home/copy')).keys()], ['', '/came', '/f', '/leaves']);
      }));
  }

  it('cannot be changed or held by a client that may only read', () =>
    HistorySite.run(async (site) => {
      await site.make('/home/', '/home/f', '/home/gone');
      const client = await site.clientWith('reader', '/home', true);
      await site.make('/other');
      const at = await site.later();
      await site.remove('/home/gone');
      const before = await site.tree('/');
      const history = site.historyOf(client);
      assert.deepEqual(await eventsOf(history, 'gone'), ['deleted', 10]);
      await assert.rejects(history.undelete('gone'), { code: 'EROFS' });
      await assert.rejects(history.restore('f', { at, to: 'g' }), { code: 'EROFS' });
      await assert.rejects(history.clone('f', 'g'), { code: 'EROFS' });
      assert.deepEqual([await site.tree('/'), await site.admin.snapshots.list()], [before, []]);
      const outside = client.versions.forVisitor({ root: ROOT_INO, added: undefined });
      await assert.rejects(all(outside.versions([op.bytes('other')])), { code: 'ESTALE' });
    }));
});
