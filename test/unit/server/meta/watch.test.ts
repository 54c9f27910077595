import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ERRNO } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { changeLine } from '../../../../src/cli/commands/files/watch.ts';
import { Deadline } from '../../../../src/client/deadline.ts';
import type { FileChange } from '../../../../src/client/files/changes.ts';
import type { Files } from '../../../../src/client/files/files.ts';
import { MetaRequests } from '../../../../src/client/meta/connection/meta-requests.ts';
import { Renumbering } from '../../../../src/client/meta/connection/renumbering.ts';
import { readChanges } from '../../../../src/client/meta/read-changes.ts';
import { decodeCommand } from '../../../../src/core/namespace/apply.ts';
import { readHistory } from '../../../../src/core/namespace/history/read.ts';
import { Feed } from '../../../../src/core/namespace/journal/feed.ts';
import { authorKey } from '../../../../src/core/namespace/journal/keys.ts';
import { numberOfKey, TABLE, tableRange } from '../../../../src/core/namespace/keys.ts';
import { LEVEL } from '../../../../src/core/namespace/level.ts';
import { ChangesUpTo, ChangeType } from '../../../../src/gen/ringfs/v1/journal.ts';
import type { Op } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { UnknownRequest } from '../../../../src/ports/rpc.ts';
import { UsageCounter } from '../../../../src/server/meta/leader/usage/usage-counter.ts';
import { proposeCommand } from '../../../../src/server/meta/replica/propose.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { leaderFixture } from '../../../support/meta/meta-server-fixture.ts';
import { MountScene, type SceneMount } from '../../../support/meta/mount-scene.ts';
import { Cluster, USER } from '../../../support/mount/vfs-fixture.ts';
import { namespaceFindings } from '../../../support/namespace/namespace-findings.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

const DAY = 86_400;

const brief = ({ type, fromText, pathText }: FileChange): string =>
  [type, fromText, pathText].filter((part) => part !== undefined).join(' ');

async function since(files: Files, path: string, cursor: string): Promise<FileChange[]> {
  const changes: FileChange[] = [];
  for await (const change of files.changes.watch(path, { since: cursor, follow: false })) {
    changes.push(change);
  }
  return changes;
}

/** A cluster with history, a client that does not work ahead, and its first cursor. */
async function withHistory(test: (scene: MountScene, admin: SceneMount, cursor: string) => Promise<void>) {
  const scene = new MountScene();
  const run = async (): Promise<void> => {
    const admin = await scene.mount('admin', { worksAhead: false });
    await admin.meta.snapshots.changeRetention({ path: '/', keepSeconds: DAY, force: false });
    await admin.files.mkdir('/w');
    await test(scene, admin, await admin.files.changes.cursor());
  };
  await scene.cluster.timers.resolve(run(), 3_600_000);
}

const journalOf = ({ cluster }: MountScene) => [...cluster.machine.store.scanSync(tableRange(TABLE.journal))];

describe('the journal', () => {
  it('has one row a second for a log, and about 50 bytes for each deleted file', () =>
    withHistory(async (scene, { meta }) => {
      const made = async (ops: Op[]) => (await meta.commit(ops)).results.map(({ ino }) => ino);
      const names = Array.from({ length: 20 }, (_, i) => `a-usual-name-${i}.txt`);
      const [log] = await made(['log', ...names].map((name) => op.mkfile(ROOT_INO, name)));
      const { timers } = scene.cluster;
      const before = journalOf(scene).length;
      let appends = 0;
      for (const endMs = timers.nowMs() + 3_000; timers.nowMs() < endMs; appends++) {
        await meta.commit([op.append(log!, [op.inline(0, 'x')])], { uid: 1000 });
      }
      const rows = journalOf(scene).slice(before);
      assert.ok(appends > 1_000 && rows.length >= 2 && rows.length <= 4, `${rows.length} of ${appends}`);
      assert.ok(rows.every(([key, value]) => key.length + value.length < 64));
      await meta.commit([op.unlink(ROOT_INO, names.pop()!)], { uid: 1000 });
      await meta.commit(
        names.map((name) => op.unlink(ROOT_INO, name)),
        { uid: 1000 },
      );
      const [one, many] = journalOf(scene)
        .slice(-2)
        .map(([key, value]) => key.length + value.length);
      assert.ok(one! < 100 && many! < 50 * names.length, `${one} and ${many} bytes`);
    }));

  it('lets a link stand for the content only if it is the name that the commit leaves', () =>
    withHistory(async (scene, { meta, files }) => {
      const { exchange } = op.RENAME_FLAGS;
      const cases: readonly (readonly [afterLink: Op[], isTold: boolean])[] = [
        [[op.unlink(ROOT_INO, 'new')], true],
        [[op.rename(ROOT_INO, 'other', ROOT_INO, 'new')], true],
        [[op.rename(ROOT_INO, 'new', ROOT_INO, 'moved'), op.unlink(ROOT_INO, 'moved')], true],
        [[op.rename(ROOT_INO, 'other', ROOT_INO, 'new', exchange), op.unlink(ROOT_INO, 'other')], true],
        [[op.rename(ROOT_INO, 'old', ROOT_INO, 'moved'), op.unlink(ROOT_INO, 'new')], true],
        [[op.unlink(ROOT_INO, 'old')], false],
        [[op.rename(ROOT_INO, 'other', ROOT_INO, 'new', exchange), op.unlink(ROOT_INO, 'old')], false],
      ];
      for (const [at, [afterLink, isTold]] of cases.entries()) {
        const { results } = await meta.commit([op.mkfile(ROOT_INO, 'old'), op.mkfile(ROOT_INO, 'other')]);
        const { ino } = results[0]!;
        await scene.cluster.timers.sleep(1_500);
        const cursor = await files.changes.cursor();
        await meta.commit([op.link(ino, ROOT_INO, 'new'), ...afterLink]);
        await meta.commit([op.append(ino, [op.inline(0, 'x')])]);
        assert.equal((await since(files, '/', cursor)).at(-1)?.type === 'modify', isTold, `case ${at}`);
        for (const name of ['old', 'new', 'moved', 'other']) {
          if (await files.exists(`/${name}`)) await files.remove(`/${name}`);
        }
      }
    }));

  it('names the user and the client, also of a mount that has worked ahead and has ended', () =>
    withHistory(async (scene, admin) => {
      const mount = await scene.mount('laptop');
      await mount.files.mkdir('/own');
      const directory = await mount.busyIn('/own');
      await mount.meta.durable();
      const { changesAhead } = mount.meta.stats();
      const cursor = await admin.files.changes.cursor();
      const other = { caller: { ...USER.caller, uid: 7 } };
      // Enough content for a pack, which makes the changes of the batch anew.
      const file = await mount.put(directory, 'f', 30_000, USER);
      await mount.put(directory, 'h', 30_000, USER);
      await scene.cluster.timers.sleep(1_500);
      await mount.vfs.setattr(other, file, { size: 3 });
      await mount.vfs.rename(USER, directory, op.bytes('f'), directory, op.bytes('g'), 0);
      await mount.vfs.unlink(other, directory, op.bytes('g'));
      assert.equal(mount.meta.stats().changesAhead - changesAhead, 7);
      await mount.meta.close();
      const changes = await since(admin.files, '/own', cursor);
      assert.deepEqual(
        changes.map((change) => `${brief(change)} ${change.uid} ${change.client}`),
        [
          'create /own/f 1000',
          'create /own/h 1000',
          'modify /own/f 7',
          'rename /own/f /own/g 1000',
          'remove /own/g 7',
        ].map((line) => `${line} laptop`),
      );
      const { store } = scene.cluster.machine;
      const author = [...store.scanSync(tableRange(TABLE.author))].at(-1);
      store.writeSync([{ type: 'del', key: authorKey(numberOfKey(author![0])) }]);
      const { findings } = await namespaceFindings(store);
      assert.deepEqual(
        findings.map(({ check }) => check),
        ['journal', 'counters'],
      );
    }));

  it('goes with its moments, in commands of limited size, also after a change of the leader', () =>
    withHistory(async (scene, admin, cursor) => {
      const { cluster } = scene;
      const mount = await scene.mount('gone', { worksAhead: false });
      for (let i = 0; i < 1_100; i++) await mount.meta.commit([op.mkfile(ROOT_INO, `${i}`)]);
      await mount.meta.close();
      const left: number[] = [];
      const { replica } = cluster.leader!;
      const propose = replica.propose.bind(replica);
      replica.propose = async (command) => {
        const applied = await propose(command);
        if (decodeCommand(command).body?.$case !== 'dropJournal') return applied;
        left.push(journalOf(scene).length);
        cluster.elect(1);
        return applied;
      };
      await admin.meta.snapshots.changeRetention({ path: '/', keepSeconds: 0, force: true });
      await cluster.timers.sleep(60_000);
      assert.deepEqual(left, [1_101 - 1_024]);
      await admin.files.mkdir('/unrecorded');
      assert.equal((await readHistory(cluster.machine.store)).journalBytes, 0);
      assert.deepEqual(
        [journalOf(scene), (await namespaceFindings(cluster.machine.store)).findings],
        [[], []],
      );
      await assert.rejects(since(admin.files, '/', cursor), {
        code: 'EOPNOTSUPP',
        message: /ringfs retention set/,
      });
      await admin.meta.snapshots.changeRetention({ path: '/', keepSeconds: DAY, force: false });
      await assert.rejects(since(admin.files, '/', cursor), { code: 'ESTALE', message: /expired/ });
    }));

  it('is not written below level 3, and a watch says what to do', (t) => {
    // A real leader raises the level before it begins to count.
    t.mock.method(UsageCounter.prototype, 'start', () => {});
    return MountScene.run(
      async (scene) => {
        const { files } = await scene.mount('m');
        await files.write('/a', 'a');
        assert.deepEqual(journalOf(scene), []);
        await assert.rejects(files.changes.cursor(), {
          code: 'EOPNOTSUPP',
          message: /ringfs retention set/,
        });
      },
      { level: LEVEL.epochs },
    );
  });
});

describe('a watch', () => {
  it('gets each change once and within 1.5 s, of a mount that works ahead and through failovers', () =>
    withHistory(async (scene, admin, cursor) => {
      const { cluster } = scene;
      const mount = await scene.mount('writer');
      const directory = await mount.busyIn('/w');
      const seen = new Map<string, number>();
      const stop = new AbortController();
      const watching = (async () => {
        for await (const change of admin.files.changes.watch('/w', { since: cursor, signal: stop.signal })) {
          assert.ok(!seen.has(brief(change)));
          seen.set(brief(change), cluster.timers.nowMs());
        }
      })();
      const made: [string, number][] = [];
      for (let i = 0; i < 120; i++) {
        await mount.put(directory, `${i}`, 10);
        made.push([`create /w/${i}`, cluster.timers.nowMs()]);
        await cluster.timers.sleep(i === 59 ? 2_000 : 70);
        if (i < 60 || i % 15 !== 0) continue;
        cluster.depose();
        // Longer than any call waits.
        await cluster.timers.sleep(i === 105 ? 200_000 : 500);
        cluster.elect((i / 15) % 3);
      }
      await cluster.timers.sleep(20_000);
      assert.ok(mount.meta.stats().changesAhead > 100, `${mount.meta.stats().changesAhead}`);
      assert.deepEqual(
        [...seen.keys()].filter((what) => /^create \/w\/\d/.test(what)),
        made.map(([what]) => what),
      );
      for (const [what, atMs] of made.slice(0, 60)) assert.ok(seen.get(what)! - atMs < 1_500, what);
      const requests = cluster.count('readChanges');
      await cluster.timers.sleep(30_000);
      assert.ok(requests() <= 11, `${requests()} requests`);
      stop.abort(new Error('enough'));
      await assert.rejects(watching, /enough/);
    }));

  it('that ends has all changes that a mount has answered', () =>
    withHistory(async (scene, admin, cursor) => {
      const mount = await scene.mount('writer');
      await admin.files.mkdir('/w/d');
      const directory = await mount.busyIn('/w/d');
      await mount.pause(3_000);
      assert.equal(await mount.files.exists('/w/d/last'), false);
      await mount.put(directory, 'last', 10);
      assert.ok(mount.meta.stats().changesPending > 0);
      assert.equal((await since(admin.files, '/w', cursor)).map(brief).at(-1), 'create /w/d/last');
    }));

  it('that goes on begins at once beside a silent mount', () =>
    withHistory(async (scene, admin) => {
      const mount = await scene.mount('writer');
      await admin.files.mkdir('/other');
      await mount.busyIn('/other');
      mount.isolate();
      const next = admin.files.changes.watch('/w').next();
      await admin.pause(100);
      await admin.files.mkdir('/w/new');
      assert.equal(brief((await next).value!), 'create /w/new');
    }));

  it('follows its path, through links, before it exists, and for one file', () =>
    withHistory(async (_scene, { files }, cursor) => {
      await files.symlink('w/../w', '/link');
      await files.write('/out/sub/f', 'old', { parents: true });
      await files.rename('/out', '/w/in');
      await files.write('/w/in/sub/f', 'new');
      await files.rename('/w/in/sub', '/w/in/moved');
      await files.rename('/w/in', '/out');
      const lines = async (path: string) => (await since(files, path, cursor)).map(brief);
      assert.deepEqual(await lines('/link/in'), [
        'create /link/in',
        'modify /link/in/sub/f',
        'rename /link/in/sub /link/in/moved',
        'remove /link/in',
      ]);
      assert.deepEqual(
        await lines('/w/in/sub/f'),
        ['create', 'modify', 'remove'].map((type) => `${type} /w/in/sub/f`),
      );
      assert.deepEqual((await since(await files.below('/w'), '/', cursor)).map(brief).at(-1), 'remove /in');
      await files.mkdir('/w/a\n\u001b[2Jb');
      assert.match(
        changeLine((await since(files, '/w', cursor)).at(-1)!),
        / create +\/w\/a\?\?\[2Jb\/ {2}\(uid 0, admin\)$/,
      );
    }));

  it('refuses each cursor that is not one of this history', () =>
    withHistory(async ({ cluster }, { files }, cursor) => {
      await files.mkdir('/w/a');
      const own = (await since(files, '/', cursor))[0]!.cursor;
      const [id, epoch, index] = own.split('-');
      for (const [wrong, message] of [
        ['', /empty/],
        ['x'.repeat(99), /no cursor/],
        [`${own}-1`, /no cursor/],
        [`${id}-${epoch}-${'9'.repeat(16)}-0`, /no cursor/],
        [`00000000-${epoch}-${index}-1`, /another cluster/],
        [`${id}-${epoch}-${index}-2`, /unknown/],
        [`${id}-${epoch}-${index}-0`, /unknown/],
        [`${id}-${epoch}-999999-1`, /unknown/],
      ] as const) {
        await assert.rejects(since(files, '/', wrong), { code: 'EINVAL', message }, wrong);
      }
      await proposeCommand(cluster.leader!.replica, {
        $case: 'beginEpoch',
        value: { id: 'new', nextIno: 0 },
      });
      await assert.rejects(since(files, '/', own), { code: 'ESTALE', message: /restored/ });
    }));

  it('is told that an older leader has no list of changes', async () => {
    const link = { connection: { call: () => Promise.reject(new UnknownRequest()) } };
    const components = {
      leader: { wake() {}, link },
      numbers: new Renumbering(),
      cacheToken: () => undefined,
    };
    const deadline = () => new Deadline(new VirtualTimers(), 1_000, 'watch');
    const state = { requests: new MetaRequests(components as never), deadline };
    const request = { ino: ROOT_INO, names: [], cursor: '', upTo: ChangesUpTo.NEXT };
    await assert.rejects(readChanges(state, request, undefined), { code: 'EOPNOTSUPP', message: /upgrade/ });
  });

  it('makes the leader search a large directory once, for all files and all watchers', async (t) => {
    const { meta: shared } = new Cluster();
    const meta = shared.client();
    const inos: number[] = [];
    for (let part = 0; part < 3; part++) {
      const ops = Array.from({ length: 1_000 }, (_, i) => op.mkfile(ROOT_INO, `${part}-${i}`));
      inos.push(...(await meta.commit(ops)).results.map(({ ino }) => ino));
    }
    shared.keepHistory(DAY);
    const { store } = shared.machine;
    const feed = new Feed(store);
    let { cursor } = await feed.first(shared.tick());
    const scan = t.mock.method(store, 'scan');
    const scansOf = (table: number) =>
      scan.mock.calls.filter(({ arguments: [range] }) => range.gte?.[0] === table).length;
    for (const second of [0, 1]) {
      await meta.commit(inos.filter((ino) => ino % 100 === second).map((ino) => op.truncate(ino, 1)));
      shared.tick();
      const request = { ino: ROOT_INO, names: [], cursor, upTo: ChangesUpTo.NEXT };
      const pages = await Promise.all([1, 2, 3].map(() => feed.page(request)));
      assert.deepEqual(
        pages.map(({ changes }) => changes.length),
        [30, 30, 30],
      );
      cursor = pages[0]!.cursor;
    }
    assert.equal(scansOf(TABLE.journal), 2);
    assert.ok(scansOf(TABLE.dentry) <= 12, `${scansOf(TABLE.dentry)} pages of 256 entries`);
  });

  it('of a client with a path has nothing from outside, from before its key, or about others', async () => {
    const fixture = await leaderFixture();
    const admin = await fixture.client();
    const change = { $case: 'retention', value: { path: '/', keepSeconds: DAY, force: false } } as const;
    await fixture.timers.resolve(
      admin.ask({ $case: 'changeSnapshots', value: { change } }, 'changeSnapshots'),
    );
    const commit = (client: typeof admin, ...ops: Op[]) => fixture.timers.resolve(client.commit(ops));
    const read = (client: typeof admin, ino: number, cursor: string) => {
      const value = { ino, names: [], cursor, upTo: ChangesUpTo.UNSPECIFIED };
      return fixture.timers.resolve(client.ask({ $case: 'readChanges', value }, 'readChanges'));
    };
    const early = (await read(admin, ROOT_INO, '')).cursor;
    const { body } = await commit(admin, op.mkdir(ROOT_INO, 'home'));
    const home = (body?.$case === 'ok' && body.value.results[0]!.ino) as Ino;
    await fixture.timers.advance(2_000);
    const client = await fixture.clientWith({ subtree: { ino: 0, path: '/home' } });
    const { cursor } = await read(client, home, '');
    await commit(admin, op.mkfile(ROOT_INO, 'secret'), op.rename(ROOT_INO, 'secret', home, 'gift'));
    await commit(client, op.mkfile(home, 'own'));
    await commit(admin, op.rename(home, 'own', ROOT_INO, 'taken'));
    await fixture.timers.advance(2_000);
    const { changes } = await read(client, home, cursor);
    assert.deepEqual(
      changes.map(({ type, path, from, author }) => [
        type,
        op.text(path),
        op.text(from),
        author?.keyName,
        author?.client !== '',
      ]),
      [
        [ChangeType.CREATE, '/gift', '', '', false],
        [ChangeType.CREATE, '/own', '', 'client1', true],
        [ChangeType.REMOVE, '/own', '', '', false],
      ],
    );
    assert.deepEqual((await read(client, ROOT_INO, cursor)).changes, []);
    assert.equal((await read(client, home, early)).refusal?.errno, ERRNO.ESTALE);
  });
});
