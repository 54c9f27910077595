import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES } from '../../../src/base/bytes.ts';
import type { FsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { O_APPEND, O_WRONLY } from '../../../src/base/posix.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { Files } from '../../../src/client/files/files.ts';
import { newNode, nodeOfClient } from '../../../src/core/namespace/conflict-nodes.ts';
import type { ClientRights, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { proposeCommand } from '../../../src/server/meta/replica/propose.ts';
import { all } from '../../support/meta/history-site.ts';
import { ALICE, BOB, MACHINE, PERSON, STAFF } from '../../support/meta/homes-scene.ts';
import { MountScene, type SceneMount } from '../../support/meta/mount-scene.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const AS_ALICE = { caller: { uid: ALICE, gid: ALICE, pid: 1 } };

interface Site {
  readonly scene: MountScene;
  readonly admin: SceneMount;
  readonly mount: SceneMount;
  readonly make: (parent: number, name: string, mode: number, uid: number, gid?: number) => Promise<Ino>;
  readonly commit: (...ops: Op[]) => Promise<unknown>;
}

function withKey(rights: Partial<ClientRights>, test: (site: Site) => Promise<void>): Promise<void> {
  const scene = new MountScene();
  const run = async (): Promise<void> => {
    const admin = await scene.mount('admin', { worksAhead: false });
    await admin.meta.snapshots.changeRetention({ path: '/', keepSeconds: 86_400, force: false });
    const addresses = [await scene.cluster.addressOfKey('key', rights)];
    const known = { name: 'key', keyId: '', readOnly: false, added: undefined, ...rights };
    const mount = await scene.mount('mount', { client: { addresses }, vfs: { mountRights: () => known } });
    const commit = (...ops: Op[]) => admin.meta.commit(ops);
    const make: Site['make'] = async (parent, name, mode, uid, gid = uid) =>
      (await commit(op.makeNode(parent, name, mode, { uid, gid }))).results[0]!.ino as Ino;
    await test({ scene, admin, mount, make, commit });
  };
  return scene.cluster.timers.resolve(run(), 3_600_000);
}

/** A descriptor of Alice. */
async function appender({ vfs }: SceneMount, ino: Ino) {
  const { handle } = await vfs.open(AS_ALICE, ino, O_WRONLY | O_APPEND);
  return {
    write: (text: string) => vfs.write(AS_ALICE, ino, handle, 0, op.bytes(text)),
    fsync: () => vfs.fsync(AS_ALICE, ino, handle, false),
  };
}

/** The paths, owners, modes and contents of the files with a conflict name in their path. */
async function conflictCopies({ files }: SceneMount): Promise<string[]> {
  const found: string[] = [];
  for await (const { path, type, uid, mode } of files.walk('/')) {
    if (type !== 'file' || !op.text(path).includes('conflict')) continue;
    const shown = op.text(path).replace(/ \(conflict[^)]*\)/, '*');
    found.push(`${shown} ${uid} ${mode.toString(8)} ${await files.readText(path)}`);
  }
  return found.sort();
}

/** Gives the mount the delegation of a directory, and all its names. */
async function workAhead(mount: SceneMount, directory: Ino): Promise<void> {
  for (const name of ['a', 'b', 'c']) await mount.put(directory, name, 1, AS_ALICE);
  await mount.pause(300);
  await mount.meta.readdir(directory, EMPTY_BYTES, 100, true);
}

async function cutOff({ scene, mount }: Site, meanwhile: () => Promise<unknown>): Promise<void> {
  scene.cluster.network.cutOneWay('mount', 'key:1');
  scene.cluster.network.cutOneWay('key:1', 'mount');
  mount.isolate();
  await meanwhile();
  await mount.pause(10_000);
  await scene.cluster.evict(mount.meta);
}

for (const [kind, rights, other] of [
  ['a person', PERSON, BOB] as const,
  ['a machine', MACHINE, 0] as const,
]) {
  describe(`an honest client with the key of ${kind}`, () => {
    it('writes a tree behind, and loses nothing by its modes', () =>
      withKey(rights, async ({ scene, admin, mount, make }) => {
        let directory = await make(1, 'home', op.DIR | 0o700, ALICE);
        scene.delayProposals(() => seededRandom(1));
        for (let depth = 0; depth < 40; depth++) {
          const attr = await mount.vfs.mkdir(AS_ALICE, directory, op.bytes('d'), 0o755);
          await mount.vfs.setattr(AS_ALICE, attr.ino as Ino, { gid: STAFF });
          await mount.vfs.setattr(AS_ALICE, directory, { mode: 0o2555 });
          directory = attr.ino as Ino;
          for (let at = 0; at < 30; at++) await mount.put(directory, `f${at}`, 2_000, AS_ALICE);
          await mount.pause(2);
        }
        await mount.vfs.syncfs(AS_ALICE);
        const last = `/home${'/d'.repeat(39)}`;
        assert.equal((await admin.files.stat(last)).mode & 0o7777, 0o2555);
        assert.equal((await admin.files.stat(`${last}/d/f29`)).size, 2_000);
      }));

    it('uses directories that it may only search or only list, and a file that it may only write', () =>
      withKey(rights, async ({ admin, mount, make, commit }) => {
        const box = await make(1, 'box', op.DIR | 0o733, other);
        const log = await make(box, 'log', op.REG | 0o622, other);
        await commit(op.write(log, [op.inline(0, 'a')]));
        for (let at = 0; at < 20; at++) {
          await assert.rejects(mount.vfs.lookup(AS_ALICE, box, op.bytes(`f${at}`)), { code: 'ENOENT' });
          await mount.put(box, `f${at}`, 1, AS_ALICE);
          await mount.vfs.lookup(AS_ALICE, box, op.bytes('log'));
          const { handle } = await mount.vfs.open(AS_ALICE, log, O_WRONLY | O_APPEND);
          await mount.vfs.write(AS_ALICE, log, handle, 1 + at, op.bytes('b'));
          await mount.vfs.flush(AS_ALICE, log, handle);
          await mount.vfs.release(log, handle);
        }
        await mount.vfs.syncfs(AS_ALICE);
        assert.equal((await admin.files.stat('/box/log')).size, 21);
        const shelf = await make(1, 'shelf', op.DIR | 0o744, other);
        await make(shelf, 'book', op.REG | 0o644, other);
        await mount.vfs.lookup(AS_ALICE, 1 as Ino, op.bytes('shelf'));
        const handle = await mount.vfs.opendir(AS_ALICE, shelf);
        const entries = await mount.vfs.readdir(AS_ALICE, shelf, handle, 0, 10, true);
        assert.equal(op.text(entries.at(-1)!.name), 'book');
      }));

    it('keeps its version of a shared file after its session has ended', () =>
      withKey(rights, async ({ scene, admin, mount, make, commit }) => {
        const project = await make(1, 'project', op.DIR | 0o770, other, STAFF);
        const file = await make(project, 'plan', op.REG | 0o660, other, STAFF);
        await mount.meta.lookup(project, op.bytes('plan'));
        for (const name of ['a', 'b', 'c']) await mount.put(project, name, 1, AS_ALICE);
        await mount.pause(300);
        await mount.meta.getattr(file);
        scene.cluster.network.cutOneWay('mount', 'key:1');
        scene.cluster.network.cutOneWay('key:1', 'mount');
        mount.isolate();
        await mount.meta.commit([op.write(file, [op.inline(0, 'mine')])]);
        await mount.pause(10_000);
        await scene.cluster.evict(mount.meta);
        await commit(op.write(file, [op.inline(0, 'theirs')]));
        scene.cluster.network.heal();
        mount.isolate();
        await mount.pause(20_000);
        const { entries } = await admin.meta.readdir(project, EMPTY_BYTES, 100, true);
        const copy = entries.find(({ name }) => op.text(name).includes('conflict'))?.attr;
        assert.deepEqual([copy?.size, copy?.gid, copy?.mode], [4, STAFF, op.REG | 0o660]);
      }));

    it('goes on writing an open file after its directory was closed, and after a move', () =>
      withKey(rights, async ({ admin, mount, make, commit }) => {
        const project = await make(1, 'project', op.DIR | 0o777, other);
        const closed = await make(1, 'closed', op.DIR | 0o700, other);
        const theirs = await appender(mount, await make(project, 'theirs', op.REG | 0o666, other));
        const own = await appender(mount, await mount.put(project, 'own', 0, AS_ALICE));
        await theirs.write('a');
        await theirs.fsync();
        await own.write('a');
        await commit(op.rename(project, 'own', closed, 'own'), op.setAttr(project, { mode: 0o700 }));
        for (const file of [theirs, own]) {
          await file.write('b');
          await file.fsync();
        }
        for (const path of ['/project/theirs', '/closed/own']) {
          assert.equal(await admin.files.readText(path), 'ab');
        }
      }));

    it('loses no pending file when a directory above is closed, and then acknowledges none', () =>
      withKey(rights, async (site) => {
        const { scene, admin, mount, make, commit } = site;
        const top = await make(1, 'top', op.DIR | 0o755, other);
        const work = await make(top, 'work', op.DIR | 0o777, other);
        await workAhead(mount, work);
        await commit(op.setAttr(top, { mode: 0o700 }));
        scene.delayProposals(() => seededRandom(1));
        await mount.put(work, 'late', 7, AS_ALICE);
        await mount.vfs.syncfs(AS_ALICE);
        assert.equal((await admin.files.stat('/top/work/late')).size, 7);
        await mount.pause(1_000);
        await assert.rejects(mount.put(work, 'later', 1, AS_ALICE), { code: 'EACCES' });
      }));

    it('keeps the data of a file that it may no longer write, and refuses more until it may', () =>
      withKey(rights, async ({ admin, mount, make, commit }) => {
        const project = await make(1, 'project', op.DIR | 0o777, other);
        const ino = await make(project, 'log', op.REG | 0o666, other);
        await commit(op.write(ino, [op.inline(0, 'old ')]));
        const log = await appender(mount, ino);
        await commit(op.setAttr(ino, { mode: 0o644 }));
        await workAhead(mount, project);
        await log.write('new');
        await assert.rejects(log.fsync(), { code: 'EACCES' });
        for (let tries = 0; tries < 3; tries++) await assert.rejects(log.write('more'), { code: 'EACCES' });
        assert.deepEqual(await conflictCopies(admin), [`/project/log* ${ALICE} 600 old new`]);
        await commit(op.setAttr(ino, { mode: 0o666 }));
        await log.write('again');
        await log.fsync();
        assert.equal(await admin.files.readText('/project/log'), 'old again');
      }));

    it('keeps such data elsewhere if it may not write the directory, and shows no closed content', () =>
      withKey(
        { ...rights, ...(rights.squash && { home: '/home' }) },
        async ({ admin, mount, make, commit }) => {
          await make(1, 'home', op.DIR | 0o700, ALICE);
          await commit(op.setAttr(1, { mode: 0o1777 }));
          const ino = await make(await make(1, 'logs', op.DIR | 0o755, other), 'log', op.REG | 0o666, other);
          const log = await appender(mount, ino);
          await log.write('new');
          await commit(op.setAttr(ino, { mode: 0o600 }), op.write(ino, [op.inline(0, 'secret')]));
          await assert.rejects(log.fsync(), { code: 'EACCES' });
          assert.deepEqual(await conflictCopies(admin), [
            `${rights.squash ? '/home' : ''}/log* ${ALICE} 600 new`,
          ]);
        },
      ));

    for (const mode of [0o755, 0o700]) {
      it(`keeps its pending files if their directory gets the mode ${mode.toString(8)} in an outage`, () =>
        withKey(rights, async (site) => {
          const { scene, admin, mount, make, commit } = site;
          await commit(op.setAttr(1, { mode: 0o1777 }));
          const project = await make(1, 'project', op.DIR | 0o777, other);
          await mount.meta.lookup(1 as Ino, op.bytes('project'));
          await workAhead(mount, project);
          await cutOff(site, () => mount.put(project, 'late', 1, AS_ALICE));
          await commit(op.setAttr(project, { mode }));
          scene.cluster.network.heal();
          // Only the address of the key shows its rights.
          mount.isolate();
          await mount.pause(20_000);
          assert.deepEqual(await conflictCopies(admin), [`/project*/late ${ALICE} 644 \x01`]);
        }));
    }

    it('reads removed content only if it could have written it', () =>
      withKey(rights, async ({ mount, make, commit }) => {
        const files = [
          await make(1, 'read', op.REG | 0o644, other),
          await make(1, 'written', op.REG | 0o666, other),
        ];
        const kept = await make(1, 'kept', op.REG | 0o644, other);
        for (const ino of [...files, kept]) {
          await commit(op.write(ino, [op.inline(0, 'x')]), op.setXattr(ino, 'user.a', op.bytes('x')));
        }
        await commit(op.owned(op.symlink(1, 'link', 'target'), other));
        await mount.pause(3_000);
        const past = mount.meta.snapshots.open(await mount.meta.snapshots.find('-0s'));
        await commit(...['read', 'written', 'link'].map((name) => op.unlink(1, name)));
        const outcome = (read: Promise<unknown>) =>
          read.then(
            () => 'ok',
            (error: FsError) => error.code,
          );
        const outcomes: string[] = [];
        for (const ino of [...files, kept]) {
          outcomes.push(
            await outcome(past.getChunks(ino, 0, 1)),
            await outcome(past.getxattr(ino, op.bytes('user.a'))),
          );
        }
        assert.deepEqual(outcomes, ['EACCES', 'EACCES', 'ok', 'ok', 'ok', 'ok']);
        assert.equal((await past.lookup(1 as Ino, op.bytes('link')))?.symlinkTarget.length, 0);
      }));

    it('watches and lists no more of the past than find would show', () =>
      withKey(rights, async ({ mount, make, commit }) => {
        const open = await make(1, 'open', op.DIR | 0o755, other);
        const closed = await make(open, 'closed', op.DIR | 0o700, other);
        const passed = await make(open, 'passed', op.DIR | 0o711, other);
        const [inner, known] = [
          await make(closed, 'inner', op.DIR | 0o755, other),
          await make(passed, 'known', op.DIR | 0o755, other),
        ];
        await mount.pause(3_000);
        const since = await mount.files.changes.cursor();
        const directories = [open, closed, inner, passed, known];
        for (const directory of directories) await make(directory, 'f', op.REG | 0o644, other);
        await mount.pause(3_000);
        const watched = async (path: string): Promise<string[]> =>
          (await all(mount.files.changes.watch(path, { since, follow: false }))).map((each) => each.pathText);
        assert.deepEqual(await watched('/'), ['/open/f']);
        assert.deepEqual(await watched('/open/passed/known'), ['/open/passed/known/f']);
        await commit(...directories.map((directory) => op.unlink(directory, 'f')));
        await mount.pause(3_000);
        const { versions } = mount.meta;
        const seen: string[] = [];
        for (const path of ['open', 'open/closed', 'open/closed/inner', 'open/passed', 'open/passed/known']) {
          const names = path.split('/').map(op.bytes);
          const [deleted, ofFile] = [versions.deleted(names), versions.versions([...names, op.bytes('f')])];
          seen.push(`${(await all(deleted)).length > 0} ${(await all(ofFile)).length > 0}`);
        }
        assert.deepEqual(seen, ['true true', 'false false', 'false false', 'false true', 'true true']);
      }));
  });
}

it('a conflict copy that cannot keep its group gives the new one only the rights of others', () => {
  const node = newNode({ parent: 1, name: EMPTY_BYTES }, op.REG | 0o664, { uid: 0, gid: 0 });
  const rights = { name: 'a', keyId: '', readOnly: false, added: undefined, ...PERSON };
  const { uid, gid, mode } = nodeOfClient(node, rights);
  assert.deepEqual([uid, gid, mode], [ALICE, ALICE, op.REG | 0o644]);
});

it('a person who loses a group keeps her pending files, and her mount then takes no more', () =>
  withKey(PERSON, async ({ scene, admin, mount, make }) => {
    const project = await make(1, 'project', op.DIR | 0o770, BOB, STAFF);
    await workAhead(mount, project);
    const seen = (await mount.meta.topology()).rights!;
    const value = { seen, wanted: { ...seen, groups: { all: [] } } };
    await proposeCommand(scene.cluster.leader!.replica, { $case: 'changeRights', value });
    let count = 0;
    const fill = async (): Promise<void> => {
      for (; count < 100; count++) {
        await mount.put(project, `f${count}`, 7, AS_ALICE);
        await mount.pause(20);
      }
    };
    await assert.rejects(fill(), { code: 'EACCES' });
    await mount.vfs.syncfs(AS_ALICE);
    assert.equal((await admin.files.stat(`/project/f${count - 1}`)).size, 7);
  }));

it('a copy keeps a set-ID bit only with its owner or its group', () =>
  withKey(PERSON, async ({ mount, make }) => {
    const home = await make(1, 'home', op.DIR | 0o755, ALICE);
    await make(home, 'theirs', op.REG | 0o6755, BOB);
    await make(home, 'own', op.REG | 0o6755, ALICE);
    const files = new Files({ meta: mount.meta, files: mount.vfs }, AS_ALICE.caller);
    const copy = async (path: string) => (await files.copy(path, `${path}.copy`, { preserve: true })).mode;
    assert.deepEqual([await copy('/home/theirs'), await copy('/home/own')], [0o755, 0o6755]);
  }));

describe('a save with the key of a person', () => {
  it('needs only the right to write the file, and changes no right', () =>
    withKey(PERSON, async ({ admin, mount, make, commit }) => {
      for (const directoryMode of [0o777, 0o1777, 0o755]) {
        const name = directoryMode.toString(8);
        const directory = await make(1, name, op.DIR | directoryMode, BOB);
        for (const [uid, gid, mode] of [
          [BOB, STAFF, 0o660],
          [BOB, BOB, 0o602],
          [ALICE, BOB, 0o640],
          [ALICE, ALICE, 0o600],
        ] as const) {
          const ino = await make(directory, `${mode}`, op.REG | mode, uid, gid);
          await commit(
            op.write(ino, [op.inline(0, 'the old one')]),
            op.setXattr(ino, 'user.comment', op.bytes('kept')),
          );
          const path = `/${name}/${mode}`;
          await new Files({ meta: mount.meta, files: mount.vfs }, AS_ALICE.caller).write(path, 'new');
          const now = await admin.files.stat(path);
          assert.deepEqual(
            [await admin.files.readText(path), now.uid, now.gid, now.mode],
            ['new', uid, gid, mode],
          );
          assert.deepEqual(await admin.files.xattrs.list(path), ['user.comment']);
        }
      }
    }));
});
