import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { History } from '../../../src/client/files/history/history.ts';
import type { Restored } from '../../../src/client/files/history/restoring.ts';
import { RELATIVE_INO_MAX } from '../../../src/core/namespace/limits.ts';
import { ACL_DEFAULT_NAME, formatAcl } from '../../../src/core/namespace/posix-acl.ts';
import { EARLIER_RUN_MS_MAX, REMOVAL_PAUSE_MS_MAX } from '../../../src/core/namespace/versions/removal.ts';
import { SWEEP_CHECK_MS } from '../../../src/server/meta/limits.ts';
import { HistorySite } from '../../support/meta/history-site.ts';
import { acl } from '../../support/namespace/acls.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const TREE = ['/p/', '/p/d/', '/p/d/a', '/p/d/b', '/p/d/sub/', '/p/d/sub/c', '/p/d/z'];

const pathsOf = async (site: HistorySite, path: string): Promise<string[]> => [
  ...(await site.tree(path)).keys(),
];

/** For `onProgress`: does something while a copy is under way. */
const atFile =
  (count: number, action: () => unknown) =>
  ({ files }: { readonly files: number }): void => {
    if (files === count) void action();
  };

/** Makes files with one block each. */
async function fill(site: HistorySite, directory: string, count: number): Promise<void> {
  const parent = await site.ino(directory);
  const ops = (i: number) => [
    op.mkfile(parent, `f${i}`),
    op.write(RELATIVE_INO_MAX - 2 * i, [op.block(0, 9, i + 1)]),
  ];
  await site.commit(...Array.from({ length: count }, (_, i) => ops(i)).flat());
}

describe('a restore', () => {
  it('needs few requests, and refers to the old blocks', () =>
    HistorySite.run(async (site) => {
      await site.make('/d/');
      await fill(site, '/d', 500);
      const [at, before] = [await site.later(), await site.tree('/d')];
      const counts = ['readAt', 'commit'].map((request) => site.cluster.count(request));
      const { files, directories, bytes } = await site.history.restore('/d', { at, to: '/copy' });
      const [reads, commits] = counts.map((count) => count());
      assert.ok(reads! <= 16 && commits! <= 6, `${reads} reads, ${commits} commits`);
      assert.deepEqual([files, directories, bytes, await site.tree('/copy')], [500, 1, 4500, before]);
    }));

  it('replaces only if told to, in one commit, and keeps what it has replaced', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      const [at, old] = [await site.later(), await site.tree('/p/d')];
      await site.write('/p/d/a', 'changed');
      const [whole, changed] = [await site.tree('/'), await site.tree('/p/d')];
      await assert.rejects(site.history.restore('/p/d', { at }), { code: 'EEXIST', path: '/p/d' });
      await assert.rejects(site.history.restore('/', { at, replace: true }), { code: 'EBUSY' });
      await assert.rejects(site.history.restore('/p/d', { at, to: '/no/d' }), {
        code: 'ENOENT',
        path: '/no/d',
      });
      await assert.rejects(site.history.restore('/p/none', { at }), {
        code: 'ENOENT',
        message: /did not exist at @/,
      });
      assert.deepEqual(await site.tree('/'), whole);

      const { replaced } = await site.history.restore('/p/d', { at, replace: true });
      assert.match(replaced!, /^\/p\/d\.replaced-\d{4}-.*Z$/);
      assert.deepEqual([await site.tree('/p/d'), await site.tree(replaced!)], [old, changed]);
      const { proposed } = site.cluster.leader!.replica;
      const last = proposed.findLast(({ body }) => body?.$case === 'commit')!.body;
      assert.deepEqual(last?.$case === 'commit' && last.value.ops.map(({ body }) => body?.$case), [
        'rename',
        'rename',
        'removeDir',
      ]);
      const undone = await site.history.clone(replaced!, '/p/d', { replace: true });
      assert.notEqual(undone.replaced, replaced);
      assert.deepEqual(await site.tree('/p/d'), changed);
    }));

  it('refuses gaps before it changes anything, and leaves them out if told to', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      await site.retain('/p/d/sub', 0);
      const at = await site.later();
      await site.remove('/p/d');
      await site.later(3 * SWEEP_CHECK_MS);
      const commits = site.cluster.count('commit');
      const gaps = { count: 1, paths: ['/p/d/sub/c'] };
      await assert.rejects(site.history.restore('/p/d', { at }), { code: 'ENODATA', gaps });
      await assert.rejects(site.history.restore('/p/d/sub/c', { at, skipMissing: true }), {
        code: 'ENODATA',
        gaps,
      });
      await assert.rejects(site.history.undelete('/p'), { code: 'ENODATA', gaps });
      await assert.rejects(site.history.undelete('/p/d/sub/c'), { code: 'ENODATA' });
      assert.equal(commits(), 0);
      assert.deepEqual((await site.history.undelete('/p', { skipMissing: true })).skipped, gaps);
      assert.deepEqual(await pathsOf(site, '/p/d'), ['', '/a', '/b', '/sub', '/z']);
    }));

  it('leaves nothing behind if it is stopped, or if its target appears meanwhile', () =>
    HistorySite.run(async (site) => {
      await site.make('/d/');
      await fill(site, '/d', 300);
      const at = await site.later();
      const stop = new AbortController();
      const onProgress = atFile(200, () => stop.abort(new Error('stop')));
      await assert.rejects(
        site.history.restore('/d', { at, to: '/copy', onProgress, signal: stop.signal }),
        /stop/,
      );
      assert.equal((await site.attr('/'))?.size, 1);
      const race = atFile(1, () => site.commit(op.mkdir(1, 'copy')));
      await assert.rejects(site.history.restore('/d', { at, to: '/copy', onProgress: race }), {
        code: 'EEXIST',
      });
      assert.deepEqual([(await site.attr('/'))?.size, await pathsOf(site, '/copy')], [2, ['']]);
    }));

  it('finds a path in a snapshot whose directory was renamed', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      await site.admin.snapshots.take('s', '/p/d', false);
      await site.move('/p', '/q');
      await site.remove('/q/d/sub');
      await site.history.restore('/q/d/sub/c', { at: 's' });
      assert.equal(await site.text('/q/d/sub/c'), '/p/d/sub/c');
    }, false));
});

describe('an undelete', () => {
  it('goes back over a slow removal and a new leader, but not over what was before it', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE, '/p/d/long-ago', '/p/d/by-another');
      await site.later();
      await site.remove('/p/d/long-ago');
      await site.later(REMOVAL_PAUSE_MS_MAX + 2_000);
      await site.admin.commit([op.unlink(...(await site.entry('/p/d/by-another')))]);
      await site.later();
      const before = await site.tree('/p');
      await site.remove('/p/d', 1_200, 2);
      site.cluster.elect(1);
      await site.remove('/p', 1_200);
      await site.history.undelete('/p');
      assert.deepEqual(await site.tree('/p'), before);
      assert.equal((await site.history.undelete('/p')).files, 0);
    }));

  it('loses nothing that was written beside temporary files, just before', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE, '/p/d/tmp0');
      for (let i = 0; i < 5; i++) {
        await site.remove(`/p/d/tmp${i}`);
        await site.write(`/p/d/tmp${i + 1}`, 'x');
        await site.write('/p/d/a', `version ${i}`);
        await site.later(1_500);
      }
      const before = await site.tree('/p/d');
      await site.remove('/p/d', 400);
      await site.history.undelete('/p/d');
      assert.deepEqual(await site.tree('/p/d'), before);
    }));

  for (const removed of [1, 2, 6]) {
    it(`brings back the first ${removed} files, which went in the same second as many writes`, () =>
      HistorySite.run(async (site) => {
        const early = Array.from({ length: removed }, (_, i) => `/p/e${i}`);
        await site.make(...TREE, ...early, '/p/unwanted');
        await site.later();
        await site.remove('/p/unwanted');
        await site.later();
        await fill(site, '/p/d', 20);
        const before = [await pathsOf(site, '/p'), await site.tree('/p/d')];
        for (const path of early) await site.remove(path);
        await site.later();
        await site.remove('/p');
        await site.history.undelete('/p');
        assert.deepEqual([await pathsOf(site, '/p'), await site.tree('/p/d')], before);
      }));
  }

  it('loses nothing that was written in the second in which the removal began', () =>
    HistorySite.run(async (site) => {
      const early = ['/p/e1', '/p/e2', '/p/e3', '/p/e4', '/p/e5', '/p/e6', '/p/e7'];
      await site.make(...TREE, ...early);
      await site.later();
      await site.make('/p/new/', '/p/new/file');
      await site.write('/p/d/a', 'saved a moment ago');
      const paths = await pathsOf(site, '/p');
      const before = await site.tree('/p/d');
      for (const path of early) await site.remove(path);
      await site.later();
      await site.remove('/p', 700);
      const { files, directories } = await site.history.undelete('/p');
      assert.deepEqual([await pathsOf(site, '/p'), await site.tree('/p/d')], [paths, before]);
      assert.equal(files + directories, paths.length);
    }));

  for (const [what, begin] of Object.entries<(site: HistorySite) => Promise<unknown>>({
    'a long pause': async (site) => {
      await site.remove('/p/d/sub', 1_200);
      await site.later(3 * REMOVAL_PAUSE_MS_MAX);
    },
    'many writes in the same second': async (site) => {
      await site.remove('/p/d/sub');
      await fill(site, '/p', 20);
    },
    'a second of other work': async (site) => {
      await site.remove('/p/d/sub', 1_200);
      await site.write('/p/log', 'line');
    },
    'another client': async (site) => await site.admin.commit([op.unlink(...(await site.entry('/p/d/a')))]),
  })) {
    it(`names the removals that it leaves out because of ${what}`, () =>
      HistorySite.run(async (site) => {
        await site.make(...TREE);
        await site.later();
        const before = await pathsOf(site, '/p/d');
        await begin(site);
        await site.later();
        await site.remove('/p');
        const { earlier } = await site.history.undelete('/p');
        assert.ok(earlier);
        assert.notDeepEqual(await pathsOf(site, '/p/d'), before);
        await site.history.undelete('/p', { at: earlier });
        assert.deepEqual(await pathsOf(site, '/p/d'), before);
      }));
  }

  it('names no removals of long ago, or of another directory', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE, '/other');
      await site.later();
      await site.remove('/p/d/a');
      await site.later(EARLIER_RUN_MS_MAX + 2_000);
      await site.remove('/other', 1_200);
      await site.remove('/p', 700);
      assert.equal((await site.history.undelete('/p')).earlier, undefined);
    }));

  it('brings back the directories above, and later the rest of them', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      await site.commit(op.setAttr(await site.ino('/p/d'), { uid: 5, mode: 0o750 }));
      await site.later();
      const before = await site.tree('/p');
      await site.remove('/p', 700);
      await site.history.undelete('/p/d/sub/c');
      assert.deepEqual(await pathsOf(site, '/p'), ['', '/d', '/d/sub', '/d/sub/c']);
      const { uid, mode } = (await site.attr('/p/d'))!;
      assert.deepEqual([uid, mode], [5, op.DIR | 0o750]);
      await site.history.undelete('/p');
      assert.deepEqual(await site.tree('/p'), before);
      await assert.rejects(site.history.undelete('/p/d/a'), { code: 'EEXIST' });
      await assert.rejects(site.history.undelete('/p/never'), { code: 'ENOENT' });
    }));

  it('keeps all that is there, and lets nothing inherit from its new place', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      const d = await site.ino('/p/d');
      const inherited = formatAcl(acl('u::rwx,u:7:r--,g::r-x,m::r-x,o::---'));
      await site.commit(
        op.setAttr(d, { mode: 0o2755, gid: 9 }),
        op.setXattr(d, op.text(ACL_DEFAULT_NAME), inherited),
      );
      await site.later();
      const before = await site.tree('/p/d');
      await site.remove('/p/d', 0, 4);
      await site.later();
      await site.write('/p/d/a', 'newer');
      await site.write('/p/d/z', 'made again');
      await site.later(60_000);
      assert.equal((await site.history.undelete('/p')).files, 2);
      const now = await site.tree('/p/d');
      for (const path of ['/b', '/sub', '/sub/c']) assert.deepEqual(now.get(path), before.get(path));
      assert.deepEqual(
        [await site.text('/p/d/a'), await site.text('/p/d/z'), now.size],
        ['newer', 'made again', 6],
      );
    }));

  it('fills an emptied directory in few commits, each with whole files', () =>
    HistorySite.run(async (site) => {
      await site.make('/d/');
      await fill(site, '/d', 400);
      await site.later();
      const [d, before] = [await site.ino('/d'), await site.tree('/d')];
      await site.commit(...Array.from({ length: 400 }, (_, i) => op.unlink(d, `f${i}`)));
      const { proposed } = site.cluster.leader!.replica;
      const { length } = proposed;
      await site.history.undelete('/d');
      const commits = proposed
        .slice(length)
        .flatMap(({ body }) => (body?.$case === 'commit' ? [body.value.ops] : []));
      assert.deepEqual(
        commits.map(([first]) => first?.body?.$case),
        ['makeNode', 'makeNode', 'makeNode', 'makeNode'],
      );
      assert.deepEqual(await site.tree('/d'), before);
    }));
});

describe('an undelete of a directory', () => {
  for (const removed of ['/p/d/a', '/p/d', '/p']) {
    for (const namesTime of [false, true]) {
      it(`omits what was moved before the removal of ${removed}, ${namesTime ? 'with' : 'without'} a time`, () =>
        HistorySite.run(async (site) => {
          await site.make(...TREE);
          const at = await site.later();
          await site.move('/p/d/b', '/b');
          await site.move('/p/d/sub', '/sub');
          await site.remove(removed);
          const { omitted } = await site.history.undelete('/p', namesTime ? { at } : {});
          assert.deepEqual(
            omitted?.entries,
            ['/p/d/b', '/p/d/sub'].map((path) => ({ path, reason: 'moved' })),
          );
          assert.deepEqual(await pathsOf(site, '/p/d'), ['', '/a', '/z']);
          const { paths } = await site.history.undelete('/p', { at, all: true });
          assert.deepEqual(paths, ['/p/d/b', '/p/d/sub/', '/p/d/sub/c']);
        }));
    }
  }

  it('omits a file that was moved after the removal, and replaced at its new place', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE, '/saved');
      await site.later();
      await site.remove('/p/d/a', 2_000);
      await site.move('/p/d/b', '/b');
      await site.move('/saved', '/b');
      assert.deepEqual((await site.history.undelete('/p')).paths, ['/p/d/a']);
    }));

  it('copies all of it if the directory itself was moved', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      await site.later();
      await site.move('/p', '/q');
      assert.deepEqual((await site.history.undelete('/p')).paths, TREE);
    }));

  it('brings back a log only beside the version of the database that it belongs to', () =>
    HistorySite.run(async (site) => {
      const stale = ['/d/busy-journal', '/d/busy-shm', '/d/busy-wal', '/d/busy.wal'];
      const wanted = ['/d/gone', '/d/gone-wal', '/d/idle-wal', '/d/my-journal'];
      await site.make('/d/', '/d/busy', '/d/idle', ...stale, ...wanted);
      const at = await site.later();
      await site.write('/d/busy', 'checked');
      for (const path of [...stale, ...wanted]) await site.remove(path);
      const { paths, omitted } = await site.history.undelete('/d', { at });
      assert.deepEqual(
        [paths, omitted?.entries],
        [wanted, stale.map((path) => ({ path, reason: 'stale-log' }))],
      );
      for (const path of stale) assert.equal(await site.attr(path), undefined);
    }));

  for (const waitMs of [0, 2_000]) {
    it(`has all of a directory that went ${waitMs} ms after its move`, () =>
      HistorySite.run(async (site) => {
        await site.make(...TREE);
        await site.later();
        const whole = await site.tree('/p');
        await site.move('/p', '/q');
        if (waitMs > 0) await site.later(waitMs);
        await site.remove('/q', 400);
        await site.later();
        const planned = await site.history.undelete('/q', { dryRun: true });
        const { partial, files, directories } = await site.history.undelete('/q');
        assert.deepEqual(await site.tree('/q'), whole);
        assert.deepEqual([partial, files, directories], [undefined, planned.files, planned.directories]);
      }));
  }

  for (const change of ['remove', 'make'] as const) {
    it(`says that it may lack files after a ${change}, a move and a removal within one second`, () =>
      HistorySite.run(async (site) => {
        await site.make(...TREE);
        await site.later();
        await (change === 'remove' ? site.remove('/p/d/a') : site.make('/p/d/zz'));
        await site.move('/p', '/q');
        await site.remove('/q', 400);
        await site.later();
        assert.equal((await site.history.undelete('/q')).partial, true);
        assert.equal((await site.attr('/q/d/a')) === undefined, change === 'remove');
      }));
  }

  it('shows a key for a directory nothing of the path from which a tree was moved into it', () =>
    HistorySite.run(async (site) => {
      await site.make('/own/');
      const history = site.historyOf(await site.clientWith('tenant', '/own'));
      await site.later();
      await site.make(...TREE);
      await site.later();
      await site.move('/p', '/own/q');
      await site.remove('/own/q', 400);
      await site.later();
      assert.equal((await history.undelete('/q')).partial, true);
      assert.equal(await site.attr('/own/q/d/z'), undefined);
    }));

  for (const [when, isBefore, waitMs] of [
    ['just before its move', true, 0],
    ['just after its move, and long before the rest', false, 2 * REMOVAL_PAUSE_MS_MAX],
  ] as const) {
    it(`does not miss a file that the directory has lost ${when}`, () =>
      HistorySite.run(async (site) => {
        await site.make(...TREE);
        await site.later();
        if (isBefore) await site.remove('/p/d/a');
        await site.move('/p', '/q');
        if (!isBefore) await site.remove('/q/d/a');
        await site.later(2_000 + waitMs);
        await site.remove('/q', 400);
        await site.later();
        assert.equal((await site.history.undelete('/q')).partial, undefined);
      }));
  }

  it('names the removal of the previous directory, however long a program has used the new one', () =>
    HistorySite.run(async (site) => {
      await site.make(...TREE);
      const at = await site.later();
      await site.remove('/p', 700);
      await site.make('/p/');
      for (let round = 0; round < 3; round++) {
        await site.make('/p/lock');
        await site.later(EARLIER_RUN_MS_MAX / 2);
        await site.remove('/p/lock', 2_000);
      }
      const { paths, former } = await site.history.undelete('/p');
      assert.deepEqual([paths, former], [['/p/lock'], at]);
    }));
});

describe('a dry run', () => {
  type Call = (history: History, at: string, dryRun: boolean) => Promise<Restored>;
  for (const [what, call] of Object.entries<Call>({
    'an undelete in two steps': (history, _, dryRun) => history.undelete('/p/d', { dryRun }),
    'an undelete into a directory': (history, _, dryRun) => history.undelete('/p', { dryRun }),
    'an undelete below missing directories': (history, _, dryRun) =>
      history.undelete('/p/d/sub/c', { dryRun }),
    'a rollback': (history, at, dryRun) => history.restore('/p', { at, replace: true, dryRun }),
    'a clone': (history, _, dryRun) => history.clone('/p', '/q', { dryRun }),
  })) {
    it(`of ${what} commits nothing, and has the sums of the real run`, () =>
      HistorySite.run(async (site) => {
        await site.make(...TREE);
        const at = await site.later();
        await site.make('/p/d/new');
        await site.remove('/p/d/a', 2_000);
        await site.remove('/p/d');
        const commits = site.cluster.count('commit');
        const plan = await call(site.history, at, true);
        assert.equal(commits(), 0);
        const { files, directories, bytes } = await call(site.history, at, false);
        assert.deepEqual(
          [plan.files, plan.directories, plan.bytes, plan.paths?.length],
          [files, directories, bytes, files + directories],
        );
      }));
  }
});

describe('a clone', () => {
  it('is of one moment, needs no history, and leaves no snapshot', () =>
    HistorySite.run(async (site) => {
      await site.make('/d/', '/d/last');
      await fill(site, '/d', 300);
      const before = await site.tree('/d');
      const onProgress = atFile(1, () => site.write('/d/last', 'changed'));
      await site.history.clone('/d', '/d/copy', { onProgress });
      assert.deepEqual([await site.tree('/d/copy'), await site.text('/d/last')], [before, 'changed']);
      await site.history.clone('/d/last', '/file');
      assert.equal(await site.text('/file'), 'changed');
      await assert.rejects(site.history.clone('/d', '/file'), { code: 'EEXIST', path: '/file' });
      await assert.rejects(site.history.clone('/none', '/x'), { code: 'ENOENT', path: '/none' });
      assert.deepEqual(await site.admin.snapshots.list(), []);
    }, false));

  it('names a mount whose last changes it may lack', () =>
    HistorySite.run(async (site) => {
      const { network, timers } = site.cluster;
      await site.make('/p/', '/p/d/');
      const [mount, directory] = [site.cluster.client('mount', { worksAhead: true }), await site.ino('/p/d')];
      await mount.commit([op.mkfile(directory, 'first')]);
      await timers.sleep(3_000);
      await mount.readdir(directory, op.bytes(''), 100, true);
      assert.equal((await site.history.clone('/p', '/whole')).silentClients, undefined);
      network.onDeliver = ({ from, body }) => from !== 'mount' || body.$case !== 'commit';
      await mount.commit([op.mkfile(directory, 'last')]);
      assert.deepEqual((await site.history.clone('/p', '/part')).silentClients, ['mount']);
      assert.deepEqual(await pathsOf(site, '/part/d'), ['', '/first']);
    }, false));

  it('leaves no snapshot if it is given up while that waits for a mount', () =>
    HistorySite.run(async (site) => {
      const { network, timers } = site.cluster;
      await site.make('/d/', '/held/');
      const mount = site.cluster.client('mount', { worksAhead: true });
      await mount.commit([op.mkfile(await site.ino('/held'), 'file')]);
      await timers.sleep(3_000);
      network.onDeliver = ({ kind, body }) => kind !== 'request' || body.$case !== 'looked';
      const stop = new AbortController();
      timers.after(1_000, () => stop.abort(new Error('enough')));
      await assert.rejects(site.history.clone('/d', '/copy', { signal: stop.signal }), /enough/);
      await timers.sleep(30_000);
      assert.deepEqual(await site.admin.snapshots.list(), []);
    }, false));

  it('has its snapshot deleted after its session, also by a new leader', () =>
    HistorySite.run(async (site) => {
      await site.admin.snapshots.take('clone-by-hand', '/', false);
      const client = site.cluster.client('killed');
      await new Promise((held) => {
        void client.versions.holding(
          { ino: 1 as never, path: '/' },
          (snapshot) => new Promise(() => held(snapshot)),
        );
      });
      await site.cluster.timers.sleep(60_000);
      assert.equal((await site.admin.snapshots.list()).length, 2);
      client.abandon();
      site.cluster.elect(1);
      await site.cluster.timers.sleep(90_000);
      assert.deepEqual(
        (await site.admin.snapshots.list()).map(({ name }) => name),
        ['clone-by-hand'],
      );
    }, false));
});
