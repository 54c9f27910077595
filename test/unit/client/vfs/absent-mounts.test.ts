/** What a silent mount keeps, and what an operator sees and does. `sim/outages` has the rivals. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentClientFindings } from '../../../../src/admin/health/cluster-findings.ts';
import { lineOf } from '../../../../src/admin/health/finding.ts';
import type { Ino } from '../../../../src/base/ids.ts';
import { KIB, MOUNT_PATIENCE_MS, SESSION_TTL_MS } from '../../../../src/base/limits.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import { LOCK_END_MAX } from '../../../../src/core/namespace/locks/ranges.ts';
import { findAttrs } from '../../../../src/core/namespace/read.ts';
import { ABSENCE_MS_MAX } from '../../../../src/server/meta/limits.ts';
import { readSession } from '../../../../src/server/meta/replica/session-rows.ts';
import { MountScene, type SceneMount } from '../../../support/meta/mount-scene.ts';
import { openFile } from '../../../support/meta/scene-file.ts';
import { SurvivingMount } from '../../../support/mount/surviving-mount.ts';
import { bytes, errnoOf, ROOT, SMALL } from '../../../support/mount/vfs-fixture.ts';

const HARD = { timeoutMs: 3_600_000 };
const LAPTOP = 'laptop:1:/mnt';
const userOf = (uid: number) => ({ caller: { uid, gid: uid, pid: uid } });

async function names({ files }: SceneMount, path: string): Promise<string[]> {
  const all: string[] = [];
  for await (const { name } of files.list(path)) all.push(name.replace(/, [^)]*/, ''));
  return all;
}

async function contentOf(mount: SceneMount, directory: string, pattern: RegExp): Promise<string[]> {
  const all: string[] = [];
  for await (const { name } of mount.files.list(directory)) {
    if (pattern.test(name)) all.push(await (await openFile(mount, `${directory}/${name}`)).read());
  }
  return all;
}

/** The laptop has the directory `/a/d` with the file `f`. */
function inScene(test: (site: Awaited<ReturnType<typeof setUp>>) => Promise<void>, worksAhead = true) {
  return MountScene.run(async (scene) => await test(await setUp(scene, worksAhead)), {
    server: { patienceMs: MOUNT_PATIENCE_MS },
  });
}

async function setUp(scene: MountScene, worksAhead: boolean) {
  const laptop = await scene.mount(LAPTOP, { ...HARD, worksAhead });
  const other = await scene.mount('other', { ...HARD, worksAhead: false });
  for (const path of ['/a', '/a/d']) await other.files.mkdir(path);
  const directory = await laptop.busyIn('/a/d');
  await laptop.put(directory, 'f', 0);
  await laptop.meta.durable();
  await names(laptop, '/a/d');
  const { server } = scene.cluster.leader!;
  const { session } = laptop.meta.stats();
  const notes = () => silentClientFindings({ silentClients: server.silentClients()?.clients }).map(lineOf);
  const evict = () => laptop.pause(5_000).then(() => server.evict(session));
  const comeBack = () => {
    scene.cluster.network.heal();
    return laptop.pause(3_000);
  };
  return { scene, laptop, other, directory, server, session, notes, evict, comeBack };
}

describe('the status names a silent mount', () => {
  it('with what it holds and the command that evicts it, until others wait no longer', () =>
    inScene(async ({ laptop, session, notes }) => {
      await (await openFile(laptop, '/a/d/f')).lock();
      await laptop.pause(1_500);
      laptop.isolate();
      await laptop.pause(60_000);
      const advice = `up to (29|30) s more for its pending changes and locks; .* ringfs evict ${session}$`;
      assert.match(notes().join(), new RegExp(`^client ${LAPTOP} .*${advice}`));
      await laptop.pause(31_000);
      assert.deepEqual(notes(), []);
    }));

  it('and says if it was idle', () =>
    inScene(async ({ laptop, notes }) => {
      await laptop.pause(5_000);
      laptop.isolate();
      await laptop.pause(5_000);
      assert.match(notes().join(), /others do not wait for it$/);
      await laptop.pause(SESSION_TTL_MS);
      assert.deepEqual(notes(), []);
    }));
});

describe('an eviction', () => {
  it('is refused for a mount that answers, and for an unknown session', () =>
    inScene(async ({ server, session }) => {
      assert.deepEqual(
        [await errnoOf(server.evict(session)), await errnoOf(server.evict(9e9))],
        ['EBUSY', 'ENOENT'],
      );
    }));

  it('gives the error of a conflict to its author, and not to the next user', () =>
    inScene(async ({ laptop, other, directory, evict, comeBack }) => {
      laptop.isolate();
      await laptop.vfs.mkdir(userOf(1001), directory, bytes('lock'), 0o755);
      await evict();
      await other.files.mkdir('/a/d/lock');
      await comeBack();
      await laptop.vfs.mkdir(userOf(1002), directory, bytes('bob'), 0o755);
      const next = () => laptop.vfs.mkdir(userOf(1001), directory, bytes('alice'), 0o755);
      assert.equal(await errnoOf(next()), 'EIO');
      await next();
    }));

  it('puts the files of a removed directory into the nearest one that is left', () =>
    inScene(async ({ laptop, other, directory, evict, comeBack }) => {
      laptop.isolate();
      await laptop.put(directory, 'new', 3);
      await evict();
      await other.vfs.unlink(ROOT, directory, bytes('f'));
      await other.vfs.rmdir(ROOT, (await other.files.stat('/a')).ino as Ino, bytes('d'));
      await comeBack();
      assert.deepEqual(
        [await names(other, '/'), await names(other, '/a')],
        [['a'], ['d (conflict of laptop)']],
      );
    }));

  for (const worksAhead of [true, false]) {
    for (const fate of ['writes', 'removes'] as const) {
      it(`keeps unflushed blocks in a copy if the next holder ${fate} the file (ahead: ${worksAhead})`, () =>
        inScene(async ({ laptop, other, directory, evict, comeBack }) => {
          const ours = await openFile(laptop, '/a/d/f');
          await ours.lock();
          laptop.isolate();
          await laptop.pause(1_000);
          const content = 'x'.repeat(200 * KIB);
          await ours.write(content);
          await evict();
          if (fate === 'removes') await other.vfs.unlink(ROOT, directory, bytes('f'));
          else await openFile(other, '/a/d/f').then((file) => file.write('THEY').then(file.close));
          await comeBack();
          assert.equal(await errnoOf(ours.fsync()), 'EIO');
          assert.deepEqual(await contentOf(other, '/a/d', /conflict of laptop/), [content]);
          assert.deepEqual(await contentOf(other, '/a/d', /^f$/), fate === 'writes' ? ['THEY'] : []);
          assert.equal(laptop.vfs.stats().writeBack.conflicts, 1);
        }, worksAhead));
    }
  }

  it('keeps that data wherever the worker is killed afterwards', async () => {
    for (let killAt = 0, hasKilled = true; hasKilled; killAt++) {
      await MountScene.run(async (scene) => {
        const other = await scene.mount('other', { ...HARD, worksAhead: false });
        const ino = await other.put(1 as Ino, 'f', 0);
        const laptop = await SurvivingMount.start(scene, LAPTOP, { ...HARD, worksAhead: false, vfs: SMALL });
        const { handle } = await laptop.vfs.open(ROOT, ino, O_RDWR);
        const lock = {
          owner: 1n,
          flock: true,
          type: 'write',
          first: 0n,
          last: LOCK_END_MAX,
          pid: 1,
        } as const;
        await laptop.vfs.setlk(ROOT, ino, handle, lock, false);
        laptop.isolate();
        await laptop.vfs.write(ROOT, ino, handle, 0, bytes('ours'));
        await laptop.pause(5_000);
        const { server } = scene.cluster.leader!;
        await server.evict(server.silentClients()!.clients[0]!.session);
        const theirs = await openFile(other, '/f');
        await theirs.write('THEY');
        await theirs.close();
        let events = 0;
        laptop.onEvent = (point) => point === 'record' && events++ === killAt && laptop.kill();
        scene.cluster.network.heal();
        await laptop.pause(5_000);
        hasKilled = laptop.counts.kills > 0;
        assert.deepEqual(await contentOf(other, '/', /^f$/), ['THEY'], `kill ${killAt}`);
        assert.ok((await contentOf(other, '/', /conflict/)).includes('ours'), `kill ${killAt}`);
      });
    }
  });
});

describe('an absent mount', () => {
  it('keeps its temporary file, and the room of other deleted files comes back', () =>
    inScene(async ({ scene, laptop, other, directory, comeBack }) => {
      const temporary = await openFile(laptop, '/a/d/f');
      await temporary.write('scratch');
      await temporary.fsync();
      await laptop.vfs.unlink(ROOT, directory, bytes('f'));
      await laptop.pause(5_000);
      laptop.isolate();
      const gone = await other.put(directory, 'gone', 1);
      await other.vfs.unlink(ROOT, directory, bytes('gone'));
      await laptop.pause(2 * MOUNT_PATIENCE_MS);
      assert.deepEqual(await findAttrs(scene.cluster.machine.store, [gone]), []);
      await comeBack();
      assert.equal(await temporary.read(), 'scratch');
    }));

  for (const hasLock of [false, true]) {
    it(`${hasLock ? 'keeps its session with a lock' : 'loses its session'} after a day`, () =>
      inScene(async ({ scene, laptop, session }) => {
        if (hasLock) await (await openFile(laptop, '/a/d/f')).lock();
        laptop.isolate();
        const isAlive = async (silentMs: number, leader: number): Promise<boolean> => {
          scene.cluster.member(leader).replica.silence = [{ session, silentMs }];
          scene.cluster.elect(leader);
          await laptop.pause(15_000);
          return (await readSession(scene.cluster.machine.store, session)) !== undefined;
        };
        assert.ok(await isAlive(ABSENCE_MS_MAX - 60_000, 1));
        assert.equal(await isAlive(ABSENCE_MS_MAX, 2), hasLock);
      }, false));
  }
});
