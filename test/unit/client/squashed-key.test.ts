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
    const mount = await scene.mount('mount', { client: { addresses } });
    const commit = (...ops: Op[]) => admin.meta.commit(ops);
    const make: Site['make'] = async (parent, name, mode, uid, gid = uid) =>
      (await commit(op.makeNode(parent, name, mode, { uid, gid }))).results[0]!.ino as Ino;
    await test({ scene, admin, mount, make, commit });
  };
  return scene.cluster.timers.resolve(run(), 3_600_000);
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
        await mount.pause(20_000);
        const { entries } = await admin.meta.readdir(project, EMPTY_BYTES, 100, true);
        const copy = entries.find(({ name }) => op.text(name).includes('conflict'))?.attr;
        assert.deepEqual([copy?.size, copy?.gid, copy?.mode], [4, STAFF, op.REG | 0o660]);
      }));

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
