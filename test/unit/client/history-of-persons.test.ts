import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { S_IFCHR } from '../../../src/base/posix.ts';
import type { History } from '../../../src/client/files/history/history.ts';
import { treePath } from '../../../src/client/files/tree-path.ts';
import { identityOf } from '../../../src/core/access/person.ts';
import { all, HistorySite } from '../../support/meta/history-site.ts';
import { errnoOf } from '../../support/mount/past-mount.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const [ALICE, BOB, TEAM] = [5, 6, 50];

const of = (site: HistorySite, uid: number): History => site.history.forPerson(identityOf(uid, uid, [TEAM]));

/** Makes inodes of Bob, as `HistorySite.make` does. */
async function make(site: HistorySite, modes: Record<string, number>, gid = TEAM): Promise<void> {
  for (const [path, mode] of Object.entries(modes)) {
    await site.make(path);
    await site.commit(op.setAttr(await site.ino(path), { uid: BOB, gid, mode }));
  }
}

async function rightsBelow(site: HistorySite, path: string): Promise<string[]> {
  const tree = [...(await site.tree(path))];
  return tree.map(([name, { mode, owner }]) => `${name} ${(mode & 0o7777).toString(8)} ${owner}`);
}

const outcome = (work: Promise<unknown>): Promise<string> => work.then(() => 'done', errnoOf);

describe('the history of a person', () => {
  it('gives one refusal for all that is behind a closed directory', () =>
    HistorySite.run(async (site) => {
      await make(site, { '/open/': 0o777, '/bob/': 0o700, '/bob/d/': 0o777, '/bob/d/kept': 0o666 });
      await make(site, { '/bob/d/gone': 0o666 });
      await site.admin.snapshots.take('s', '/bob/d', false);
      const at = await site.later();
      await site.remove('/bob/d/gone');
      await site.later();
      const alice = of(site, ALICE);
      for (const path of ['/bob/d', '/bob/d/kept', '/bob/d/gone', '/bob/never']) {
        const { names } = treePath(path);
        const calls = [
          () => all(alice.versions(path)),
          () => all(alice.deleted(path)),
          () => all(alice.snapshotsOn(names)),
          () => alice.open(at, names),
          () => alice.open('s', names),
          () => alice.diff(path, { from: at }),
          () => alice.restore(path, { at, to: '/open/copy' }),
          () => alice.restore(path, { at: 's', to: '/open/copy' }),
          () => alice.undelete(path),
          () => alice.clone(path, '/open/copy'),
          () => alice.clone('/open', path, { replace: true }),
        ];
        for (const call of calls) assert.equal(await outcome(call()), 'EACCES', `${path} ${call}`);
      }
      assert.deepEqual(await all(alice.snapshotsOn([])), []);
      assert.equal((await all(of(site, BOB).snapshotsOn(treePath('/bob/d').names))).length, 1);
      assert.equal((await of(site, BOB).undelete('/bob/d/gone')).files, 1);
    }));

  it('tells no name from the time when a directory was closed, and no withdrawn target', () =>
    HistorySite.run(async (site) => {
      await make(site, { '/d/': 0o755, '/d/was/': 0o700, '/d/was/secret': 0o666, '/d/is/': 0o700 });
      await make(site, { '/d/is/secret': 0o666 });
      await site.commit(op.owned(op.symlink(await site.ino('/d'), 'link', 'secret'), BOB));
      const from = await site.later();
      for (const path of ['/d/was/secret', '/d/is/secret', '/d/link']) await site.remove(path);
      await site.commit(op.setAttr(await site.ino('/d/was'), { mode: 0o755 }));
      await site.later();
      const told = async (history: History): Promise<string> =>
        JSON.stringify([
          await all(history.deleted('/d')),
          await all(history.deleted('/d/was')),
          await all(history.versions('/d/link')),
          await history.diff('/d', { from }),
        ]);
      assert.doesNotMatch(await told(of(site, ALICE)), /secret/);
      assert.match(await told(of(site, ALICE)), /"name":"link"/);
      assert.match(await told(of(site, BOB)), /"target":"secret".*was\/secret/);
    }));

  it('follows her link to a project, but not into a closed directory or away from a removed one', () =>
    HistorySite.run(async (site) => {
      await make(site, { '/home/': 0o755, '/p/': 0o770, '/p/f': 0o660, '/bob/': 0o700, '/bob/f': 0o666 });
      await make(site, { '/home/was/': 0o777, '/home/was/own': 0o666 });
      await site.later();
      await site.remove('/home/was');
      const home = await site.ino('/home');
      for (const [name, target] of Object.entries({ p: '../p', was: '/p', bob: '/bob', loop: 'loop' })) {
        await site.commit(op.symlink(home, name, target));
      }
      await site.later();
      const versions = (path: string): Promise<unknown[]> => all(of(site, ALICE).versions(path));
      assert.notDeepEqual(await versions('/p/f'), []);
      assert.deepEqual(await versions('/home/p/f'), await versions('/p/f'));
      assert.notDeepEqual(await versions('/home/was/own'), []);
      assert.deepEqual([await versions('/home/bob/f'), await versions('/home/loop/f')], [[], []]);
    }));

  it('undeletes in a shared folder what she could have written, as her own and without privileges', () =>
    HistorySite.run(async (site) => {
      await make(site, { '/p/': 0o755, '/p/t/': 0o2775, '/p/t/notes': 0o660, '/p/t/tool': 0o6775 });
      await make(site, { '/p/t/readable': 0o644, '/p/t/private/': 0o700, '/p/t/private/f': 0o666 });
      await make(site, { '/p/t/foreign': 0o676 }, BOB);
      await make(site, { '/p/elsewhere': 0o666 });
      const [t, notes] = [await site.ino('/p/t'), await site.ino('/p/t/notes')];
      await site.commit(op.makeNode(t, 'disk', S_IFCHR | 0o666, { uid: ALICE, rdev: 1 }));
      await site.commit(op.link(notes, await site.ino('/p'), 'link'));
      for (const name of ['user.a', 'trusted.a', 'security.a']) {
        await site.commit(op.setXattr(notes, name, op.bytes('')));
      }
      await site.commit(op.unlink(await site.ino('/p'), 'link'));
      const at = await site.later();
      for (const name of ['notes', 'tool', 'readable', 'private', 'foreign', 'disk', '../elsewhere']) {
        await site.remove(`/p/t/${name}`.replace('t/../', ''));
      }
      await site.later();
      const alice = of(site, ALICE);
      await assert.rejects(alice.undelete('/p', { at }), /you may not bring back 4 files/);
      await alice.undelete('/p', { at, skipMissing: true });
      assert.deepEqual(await rightsBelow(site, '/p'), [
        ` 755 ${BOB}:${TEAM}`,
        `/t 2775 ${BOB}:${TEAM}`,
        `/t/foreign 666 ${ALICE}:${ALICE}`,
        `/t/notes 660 ${ALICE}:${TEAM}`,
        `/t/tool 775 ${ALICE}:${TEAM}`,
      ]);
      assert.equal((await site.tree('/p/t/notes')).get('')?.xattrs, 'user.a=');
      assert.equal(await site.text('/p/t/notes'), '/p/t/notes');
    }));

  it('copies only what she may read, and only to where she may write', () =>
    HistorySite.run(async (site) => {
      await make(site, { '/d/': 0o755, '/d/open': 0o644, '/d/closed': 0o600, '/d/sub/': 0o711 });
      await make(site, { '/d/sub/f': 0o644, '/sticky/': 0o1777, '/sticky/his': 0o666 });
      await site.admin.snapshots.take('s', '/', false);
      const alice = of(site, ALICE);
      assert.deepEqual(
        [
          await outcome(alice.clone('/d/closed', '/sticky/a')),
          await outcome(alice.restore('/d/closed', { at: 's', to: '/sticky/a' })),
          await outcome(alice.clone('/d', '/sticky/a')),
          await outcome(alice.clone('/d/open', '/d/a')),
          await outcome(alice.restore('/d/open', { at: 's', replace: true })),
          await outcome(alice.restore('/sticky/his', { at: 's', replace: true })),
          await outcome(alice.restore('/d', { at: 's', to: '/sticky/b', skipMissing: true })),
          await outcome(alice.clone('/d/sub/f', '/sticky/b/open', { replace: true })),
        ],
        ['EACCES', 'EACCES', 'ENODATA', 'EACCES', 'EACCES', 'EPERM', 'done', 'done'],
      );
      assert.deepEqual(
        (await rightsBelow(site, '/sticky/b')).map((line) => line.replace(/-\S+/, '')),
        [' 755', '/open 644', '/open.replaced 644'].map((line) => `${line} ${ALICE}:${TEAM}`),
      );
    }));

  it('leaves out a file that is closed after the survey only with an error', () =>
    HistorySite.run(async (site) => {
      await make(site, { '/d/': 0o755, '/d/f': 0o644 });
      await site.admin.snapshots.take('s', '/', false);
      const file = await site.ino('/d/f');
      let checks = 0;
      const history = site.historyOf(site.user, {
        ownRights: { isRoot: false, permits: ({ attr }) => attr.ino !== file || checks++ === 0 },
      });
      assert.equal(await outcome(history.restore('/d', { at: 's', to: '/e', skipMissing: true })), 'EACCES');
      assert.equal(await site.user.lookup(ROOT_INO, op.bytes('e')), undefined);
    }));

  it('passes the checks of the leader with her own key', () =>
    HistorySite.run(async (site) => {
      await make(site, { '/t/': 0o2775, '/t/d/': 0o2775, '/t/d/notes': 0o660, '/t/d/private': 0o600 });
      await make(site, { '/t/d/closed/': 0o700, '/t/d/closed/f': 0o666, '/t/d/readable': 0o644 });
      await site.commit(op.setXattr(await site.ino('/t/d/notes'), 'user.a', op.bytes('')));
      const rights = { squash: { uid: ALICE, gid: ALICE }, groups: { all: [TEAM] } };
      const key = site.cluster.client('alice', {
        addresses: [await site.cluster.addressOfKey('alice', rights)],
      });
      await key.topology();
      const alice = site.historyOf(key, { user: identityOf(ALICE, ALICE, [TEAM]) });
      const at = await site.later();
      await site.remove('/t/d');
      await site.later();
      assert.equal((await alice.undelete('/t/d', { skipMissing: true })).skipped.denied, 3);
      await alice.restore('/t/d', { at, replace: true, skipMissing: true });
      await alice.clone('/t/d', '/t/copy');
      assert.deepEqual(await rightsBelow(site, '/t/copy'), [
        ` 2775 ${ALICE}:${TEAM}`,
        `/notes 660 ${ALICE}:${TEAM}`,
      ]);
      assert.equal(await site.text('/t/copy/notes'), '/t/d/notes');
      assert.ok((await alice.diff('/t/d', { from: at })).length > 0);
      assert.ok((await all(alice.versions('/t/d/notes'))).length > 1);
    }));

  for (const hasKey of [false, true]) {
    it(`gives a colleague's file only its old content${hasKey ? ', with her own key' : ''}`, () =>
      HistorySite.run(async (site) => {
        await make(site, { '/t/': 0o2775, '/t/doc': 0o666, '/t/notes': 0o644 });
        const doc = await site.ino('/t/doc');
        await site.commit(op.setXattr(doc, 'user.mime_type', op.bytes('old')));
        const rights = { squash: { uid: ALICE, gid: ALICE }, groups: { all: [TEAM] } };
        const key = site.cluster.client('alice', {
          addresses: [await site.cluster.addressOfKey('alice', rights)],
        });
        await key.topology();
        const user = identityOf(ALICE, ALICE, [TEAM]);
        const alice = hasKey ? site.historyOf(key, { user }) : of(site, ALICE);
        const at = await site.later();
        await site.write('/t/doc', 'the second version');
        await site.commit(op.setAttr(doc, { mode: 0o4666 }), op.link(doc, await site.ino('/t'), 'link'));
        for (const name of [
          'security.capability',
          'trusted.a',
          'user.mime_type',
          'user.note',
          'user.s3.etag',
        ]) {
          await site.commit(op.setXattr(doc, name, op.bytes('new')));
        }
        const { replaced } = await alice.restore('/t/doc', { at, replace: true });
        // She may not write the notes, so her copy must not pass for Bob's file.
        await alice.restore('/t/notes', { at, replace: true });
        assert.deepEqual(
          (await rightsBelow(site, '/t')).map((line) => line.replace(/-\S+/, '')),
          [
            ` 2775 ${BOB}:${TEAM}`,
            `/doc 666 ${BOB}:${TEAM}`,
            `/doc.replaced 666 ${ALICE}:${TEAM}`,
            `/link 666 ${BOB}:${TEAM}`,
            `/notes 644 ${ALICE}:${TEAM}`,
            `/notes.replaced 644 ${BOB}:${TEAM}`,
          ],
        );
        assert.deepEqual(
          [await site.text('/t/doc'), await site.text('/t/link'), await site.text(replaced!)],
          ['/t/doc', '/t/doc', 'the second version'],
        );
        assert.equal(
          (await site.tree('/t/doc')).get('')?.xattrs,
          'trusted.a=6e6577,user.mime_type=6f6c64,user.note=6e6577',
        );
      }));
  }

  it("leaves the retention with another user's directory that she replaces", () =>
    HistorySite.run(async (site) => {
      await make(site, { '/p/': 0o777, '/p/d/': 0o755, '/p/d/f': 0o644 });
      await site.retain('/p/d', 200_000);
      const at = await site.later();
      const { replaced } = await of(site, ALICE).restore('/p/d', { at, replace: true });
      const { retentions } = await site.admin.snapshots.history();
      assert.deepEqual(retentions.map(({ path }) => path).sort(), ['/', replaced]);
    }));
});
