import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { READS_PER_NOTE_MAX } from '../../../src/base/limits.ts';
import { O_NOATIME, O_RDONLY, O_WRONLY } from '../../../src/base/posix.ts';
import {
  OPEN_FILES_SWEEP_MS,
  READ_NOTE_DELAY_MS,
  READ_NOTE_WAIT_MS,
  READ_NOTES_MAX,
} from '../../../src/client/vfs/read-notes.ts';
import { LEVEL } from '../../../src/core/namespace/level.ts';
import { findAttrs } from '../../../src/core/namespace/read.ts';
import { MountScene, type SceneMount } from '../../support/meta/mount-scene.ts';
import { bytes, ROOT } from '../../support/mount/vfs-fixture.ts';
import { setAttr } from '../../support/namespace/namespace-ops.ts';

const OLD = { sec: 5, nsec: 0 };
const NOTING = { vfs: { notesReads: () => true } };

interface Site {
  readonly scene: MountScene;
  /** It holds the delegation of `d`. */
  readonly a: SceneMount;
  readonly b: SceneMount;
  readonly d: Ino;
  /** A file in `d`, whose access time is OLD. */
  readonly f: Ino;
  /** Whether the access time in the cluster is no longer OLD, once notes had their time. */
  readonly wasUsed: (ino: Ino) => Promise<boolean>;
}

const site =
  (work: (site: Site) => Promise<void>, options?: Parameters<typeof MountScene.run>[1]) =>
  (): Promise<void> =>
    MountScene.run(async (scene) => {
      const [a, b] = [await scene.mount('a', NOTING), await scene.mount('b', NOTING)];
      await a.files.mkdir('/d');
      const d = await a.busyIn('/d');
      const f = await a.put(d, 'f', 10);
      await a.vfs.setattr(ROOT, f, { atime: OLD });
      const wasUsed = async (ino: Ino): Promise<boolean> => {
        await a.pause(READ_NOTE_DELAY_MS + 500);
        return (await findAttrs(scene.cluster.machine.store, [ino]))[0]!.atimeSec !== OLD.sec;
      };
      await work({ scene, a, b, d, f, wasUsed });
    }, options);

/** As with a read that the kernel's pages answer. */
async function openAndClose({ vfs }: SceneMount, ino: Ino, flags = O_RDONLY): Promise<void> {
  await vfs.release(ino, (await vfs.open(ROOT, ino, flags)).handle);
}

describe('the access time', () => {
  it(
    'is stored by a sync, also if earlier notes are on their way',
    site(async ({ scene, a, b, d, f }) => {
      const g = await a.put(d, 'g', 10);
      await a.vfs.setattr(ROOT, g, { atime: OLD });
      await b.vfs.getattr(ROOT, g);
      await openAndClose(b, f);
      const earlier = b.vfs.syncfs(ROOT);
      await openAndClose(b, g);
      await Promise.all([earlier, b.vfs.syncfs(ROOT)]);
      assert.notEqual((await findAttrs(scene.cluster.machine.store, [g]))[0]!.atimeSec, OLD.sec);
    }),
  );

  it(
    'moves in all caches, without a recall, a request or a new version',
    site(async ({ scene, a, b, f, wasUsed }) => {
      const c = await scene.mount('c');
      const before = await c.vfs.getattr(ROOT, f);
      await openAndClose(b, f);
      const costs = () => [a, c].map(({ meta }) => [meta.stats().recalls, meta.stats().requests]);
      const [earlier, entries] = [costs(), scene.cluster.count('noteReads')];
      assert.ok(await wasUsed(f));
      const [{ atimeSec, atimeNsec }] = (await findAttrs(scene.cluster.machine.store, [f])) as [
        typeof before,
      ];
      for (const { vfs } of [a, b, c]) {
        const { version, ctimeSec, ctimeNsec, ...seen } = await vfs.getattr(ROOT, f);
        assert.deepEqual([seen.atimeSec, seen.atimeNsec], [atimeSec, atimeNsec]);
        assert.deepEqual([version, ctimeSec, ctimeNsec], [before.version, before.ctimeSec, before.ctimeNsec]);
      }
      assert.deepEqual(costs(), earlier);
      assert.equal(a.meta.stats().delegationsRecalled, 0);
      await openAndClose(b, f);
      await wasUsed(f);
      assert.equal(entries(), 1, 'a second read on that day is not sent');
    }),
  );

  it(
    'moves in a file that the cluster does not have yet, at a sync or a close',
    site(async ({ scene, a, d }) => {
      for (const end of [() => a.vfs.syncfs(ROOT), () => a.vfs.close()]) {
        const ino = await a.put(d, `new ${scene.cluster.timers.nowMs()}`, 1);
        await a.vfs.setattr(ROOT, ino, { atime: OLD });
        await openAndClose(a, ino);
        assert.ok(a.meta.hasPendingChange(ino));
        await end();
        assert.notEqual((await findAttrs(scene.cluster.machine.store, [ino]))[0]!.atimeSec, OLD.sec);
      }
    }),
  );

  it(
    'stays with O_NOATIME, O_WRONLY, noatime, and a utimensat that follows the read',
    site(async ({ scene, a, b, f, wasUsed }) => {
      const { handle } = await b.vfs.open(ROOT, f, O_RDONLY | O_NOATIME);
      await b.vfs.read(ROOT, f, handle, 0, 10);
      await openAndClose(b, f, O_WRONLY);
      await openAndClose(await scene.mount('off', { vfs: { notesReads: () => false } }), f);
      await openAndClose(a, f);
      await a.vfs.setattr(ROOT, f, { atime: OLD });
      assert.equal(await wasUsed(f), false);
    }),
  );

  it(
    'moves with a listing and a readlink, but not with the open of a directory',
    site(async ({ a, b, d, wasUsed }) => {
      const link = (await a.vfs.symlink(ROOT, d, bytes('l'), bytes('f'))).ino as Ino;
      for (const ino of [d, link]) await a.vfs.setattr(ROOT, ino, { atime: OLD });
      const [plain, sparing] = [await b.vfs.opendir(ROOT, d), await b.vfs.opendir(ROOT, d, O_NOATIME)];
      await b.vfs.readdir(ROOT, d, sparing, 0, 10, true);
      assert.deepEqual([await wasUsed(d), await wasUsed(link)], [false, false]);
      await b.vfs.readdir(ROOT, d, plain, 0, 10, true);
      await b.vfs.readlink(ROOT, link);
      assert.deepEqual([await wasUsed(d), await wasUsed(link)], [true, true]);
    }),
  );

  it('moves in a file that stays open, by a read or by the hour, and the kernel is told', (t) =>
    site(async ({ scene, a, f, wasUsed }) => {
      const { timers } = scene.cluster;
      const after = timers.after.bind(timers);
      t.mock.method(timers, 'after', (ms: number, callback: () => void) =>
        after(ms === OPEN_FILES_SWEEP_MS ? 20_000 : ms, callback),
      );
      const { vfs } = await scene.mount('c', NOTING);
      await vfs.lookupInode(ROOT, f);
      const { handle } = await vfs.open(ROOT, f, O_RDONLY);
      const told: unknown[] = [];
      vfs.onInvalidate((list) => told.push(...list));
      assert.ok(await wasUsed(f));
      assert.deepEqual(told, [{ ino: f, data: false }]);
      assert.notEqual((await vfs.getattr(ROOT, f)).atimeSec, OLD.sec);
      for (const use of [() => vfs.read(ROOT, f, handle, 0, 1), () => a.pause(20_000)]) {
        await a.vfs.setattr(ROOT, f, { atime: OLD });
        assert.equal(await wasUsed(f), false);
        await use();
        assert.ok(await wasUsed(f));
      }
    })());

  it(
    'survives an answer that its push has overtaken',
    site(async ({ scene, a, b, f, wasUsed }) => {
      const sleeper = await scene.mount('sleeper');
      await b.meta.commit([setAttr(f, { mode: 0o600 })]);
      const c = await scene.mount('c', { worksAhead: false });
      await Promise.all([sleeper, a].map(({ vfs }) => vfs.getattr(ROOT, f)));
      const seen = await b.vfs.getattr(ROOT, f);
      // The answer waits for the lease of the sleeper.
      sleeper.isolate();
      const committing = c.meta.commit([setAttr(f, { mode: 0o640 })]);
      await a.pause(100);
      await b.meta.noteReads([{ ino: f, time: b.meta.now(), version: seen.version, atime: OLD }]);
      await committing;
      assert.ok(await wasUsed(f));
      assert.notEqual((await c.vfs.getattr(ROOT, f)).atimeSec, OLD.sec);
    }),
  );

  it(
    'is stored after an outage, which delays a close only briefly',
    site(async ({ scene, b, f, wasUsed }) => {
      const c = await scene.mount('c', NOTING);
      for (const mount of [b, c]) {
        await openAndClose(mount, f);
        mount.isolate();
      }
      const beganMs = scene.cluster.timers.nowMs();
      await c.vfs.close();
      assert.ok(scene.cluster.timers.nowMs() - beganMs <= READ_NOTE_WAIT_MS + 100);
      await b.pause(40_000);
      assert.equal(await wasUsed(f), false);
      scene.cluster.network.heal();
      await b.pause(10_000);
      assert.ok(await wasUsed(f));
    }),
  );

  it('is sent in full batches, from a bounded queue', (t) =>
    site(async ({ b, f }) => {
      const attr = await b.vfs.getattr(ROOT, f);
      const sent = t.mock.method(b.meta, 'noteReads', async (_reads: unknown[]) => undefined);
      for (let ino = 1; ino <= READ_NOTES_MAX + 10; ino++) b.vfs.noteRead({ ...attr, ino });
      await b.pause(2 * READ_NOTE_DELAY_MS);
      assert.deepEqual(
        sent.mock.calls.map((call) => call.arguments[0]!.length),
        new Array(READ_NOTES_MAX / READS_PER_NOTE_MAX).fill(READS_PER_NOTE_MAX),
      );
    })());

  it(
    'is not moved beyond the time of the leader',
    site(async ({ b }) => {
      const { version, atimeSec: sec, atimeNsec: nsec } = await b.vfs.getattr(ROOT, ROOT_INO);
      await b.meta.noteReads([
        { ino: ROOT_INO, time: { sec: 2 ** 40, nsec: 0 }, version, atime: { sec, nsec } },
      ]);
      assert.equal((await b.vfs.getattr(ROOT, ROOT_INO)).atimeSec, b.meta.now().sec);
    }),
  );

  it(
    'moves once the level is raised, without a new connection',
    site(
      async ({ scene, b, f, wasUsed }) => {
        const sent = scene.cluster.count('noteReads');
        await openAndClose(b, f);
        assert.deepEqual([await wasUsed(f), sent()], [false, 0]);
        await scene.upgrade();
        await b.pause(500);
        await openAndClose(b, f);
        assert.ok(await wasUsed(f));
      },
      { level: LEVEL.accessTimes - 1 },
    ),
  );
});
