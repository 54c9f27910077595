import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { CLIENT_OPERATION_TIMEOUT_MS_DEFAULT } from '../../../src/base/limits.ts';
import { O_RDWR } from '../../../src/base/posix.ts';
import { QUIET_MS } from '../../../src/client/vfs/compaction/quiet-chunks.ts';
import { OVERDRAFT_BYTES_MAX } from '../../../src/client/vfs/overdrafts.ts';
import { type QuotaLimits, Quotas } from '../../../src/library/quotas.ts';
import { failureOf } from '../../../src/protocols/http/errors.ts';
import { replyOf } from '../../../src/protocols/redis/store/command-queue.ts';
import { s3FailureOf } from '../../../src/protocols/s3/errors.ts';
import { MountScene, type SceneMount } from '../../support/meta/mount-scene.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import { bytes } from '../../support/namespace/namespace-ops.ts';

const EDQUOT = { code: 'EDQUOT' };
const as = (uid: number, gid = uid) => ({ caller: { uid, gid, pid: 1 } });
const ROOT = as(0);

interface Limited {
  readonly scene: MountScene;
  readonly quotas: Quotas;
  /** It works ahead in `q`, the directory /q with the quota. */
  readonly a: SceneMount;
  readonly q: Ino;
}

const limited = (limits: QuotaLimits, work: (limited: Limited) => Promise<void>) => (): Promise<void> =>
  MountScene.run(async (scene) => {
    const a = await scene.mount('a');
    const quotas = new Quotas((await scene.mount('admin', { worksAhead: false })).meta);
    await a.files.mkdir('/q');
    const q = await a.busyIn('/q');
    await quotas.set({ path: '/q' }, limits);
    await work({ scene, quotas, a, q });
    await a.meta.durable();
    assert.equal(a.meta.stats().changesLost, 0);
    assert.deepEqual((await namespaceFindings(scene.cluster.machine.store)).findings, []);
  });

describe('a quota of a directory', () => {
  for (const [what, change] of Object.entries<(quotas: Quotas, other: SceneMount) => Promise<unknown>>({
    'is set': (quotas) => quotas.set({ path: '/free' }, { bytes: 1000 }),
    'gets their directory': (_, other) => other.files.rename('/free', '/q/free'),
  })) {
    it(
      `counts the answered writes of a mount that has just lost its connection when it ${what}`,
      limited({ bytes: 1000 }, async ({ scene, quotas, a }) => {
        const other = await scene.mount('other', { worksAhead: false });
        await other.files.write('/free/f', '', { parents: true });
        const ino = (await other.files.stat('/free/f')).ino as Ino;
        const { handle } = await a.vfs.open(ROOT, ino, O_RDWR);
        await a.vfs.write(ROOT, ino, handle, 0, new Uint8Array(2000));
        for (let ms = 0; ms < 100; ms++) scene.cluster.timers.after(ms, () => a.cut());
        await assert.rejects(change(quotas, other), EDQUOT);
      }),
    );
  }

  it(
    'refuses the write that does not fit, and accepts overwrites and what a removal frees',
    limited({ bytes: 1000 }, async ({ scene, a, q }) => {
      scene.cluster.addBlockNode();
      await a.pause(100);
      const { attr, handle } = await a.vfs.create(ROOT, q, bytes('f'), 0o644, O_RDWR);
      const write = (offset: number, length: number) =>
        a.vfs.write(ROOT, attr.ino as Ino, handle, offset, new Uint8Array(length));
      await write(0, 600);
      await write(5000, 400);
      await assert.rejects(write(600, 1), {
        ...EDQUOT,
        reason: 'the quota of bytes of the directory is used up',
      });
      assert.equal(a.vfs.tryWrite(handle, 600, new Uint8Array(1), { unlessSuidSgid: false }), false);
      await assert.rejects(a.vfs.fallocate(ROOT, attr.ino as Ino, handle, 0, 6000, 1), EDQUOT);
      assert.equal(await write(100, 500), 500);
      await a.vfs.fsync(ROOT, attr.ino as Ino, handle, false);
      await a.vfs.unlink(ROOT, q, bytes('f'));
      await a.put(q, 'next', 1000);
      assert.equal(a.vfs.stats().dirtyBytes, 0);
    }),
  );

  it(
    'takes some pages of a memory map beyond it, if no descriptor can report their loss',
    limited({ bytes: 1000 }, async ({ a, q }) => {
      const { attr, handle } = await a.vfs.create(ROOT, q, bytes('f'), 0o644, O_RDWR);
      const ino = attr.ino as Ino;
      const store = (offset: number, length: number) =>
        a.vfs.write(ROOT, ino, handle, offset, new Uint8Array(length).fill(1), { fromPageCache: true });
      await assert.rejects(store(0, 4096), EDQUOT);
      await assert.rejects(a.vfs.flush(ROOT, ino, handle), EDQUOT);
      await store(0, 4096);
      await a.vfs.fsync(ROOT, ino, handle, false);
      assert.equal((await a.meta.usage([q], true)).usages[0]?.bytes, 4096);
      await assert.rejects(a.vfs.write(ROOT, ino, handle, 4096, new Uint8Array(4096)), EDQUOT);
      await assert.rejects(store(4096, OVERDRAFT_BYTES_MAX), EDQUOT);
    }),
  );

  it(
    'is not exceeded by the compaction of a file with many holes',
    limited({ bytes: 10_000 }, async ({ a, q }) => {
      const { attr, handle } = await a.vfs.create(ROOT, q, bytes('f'), 0o644, O_RDWR);
      const ino = attr.ino as Ino;
      for (let i = 0; i < 200; i++) await a.vfs.write(ROOT, ino, handle, i * 1000, bytes('0123456789'));
      await a.vfs.fsync(ROOT, ino, handle, false);
      await a.pause(2 * QUIET_MS);
      await a.vfs.quiesce();
      assert.equal((await a.meta.usage([q], true)).usages[0]?.bytes, 2000);
    }),
  );

  it(
    'counts files of all types, which a mount still makes ahead with few requests',
    limited({ files: 300 }, async ({ scene, a, q }) => {
      const [requests, before] = [scene.cluster.count('wantCredit'), a.meta.stats().changesAhead];
      for (let i = 0; i < 100; i++) {
        await a.put((await a.vfs.mkdir(ROOT, q, bytes(`d${i}`), 0o755)).ino as Ino, 'f', 1);
      }
      assert.deepEqual([a.meta.stats().changesAhead - before, requests() <= 12], [300, true]);
      for (let i = 0; i < 100; i++) await a.vfs.symlink(ROOT, q, bytes(`l${i}`), bytes('x'));
      await assert.rejects(a.put(q, 'more', 0), EDQUOT);
      await assert.rejects(a.files.mkdir('/q/d0/more'), EDQUOT);
    }),
  );

  it(
    'judges files and trees that move in, with the data that is not committed yet',
    limited({ bytes: 1000 }, async ({ scene, a, q }) => {
      const b = await scene.mount('b');
      await b.files.write('/tree/deep/one', 'x'.repeat(700), { parents: true });
      await b.files.write('/loose', 'x'.repeat(400));
      await using open = await b.files.open('/tree/deep/one', { write: true });
      await open.write(700, new Uint8Array(400));
      await assert.rejects(a.files.rename('/tree', '/q/tree'), EDQUOT);
      await a.files.setAttributes('/tree/deep/one', { size: 700 });
      await a.files.rename('/tree', '/q/tree');
      await assert.rejects(open.write(700, new Uint8Array(400)), EDQUOT);
      await assert.rejects(a.files.rename('/loose', '/q/loose'), EDQUOT);
      await a.files.rename('/loose', '/q/tree/deep/one');
      await a.files.rename('/q/tree', '/tree');
      await a.put(q, 'all', 1000);
    }),
  );

  it(
    'refuses a whole file with the error of each protocol, and lets one replace another',
    limited({ bytes: 1000 }, async ({ scene }) => {
      const { files } = await scene.mount('gateway', { worksAhead: false });
      await files.write('/q/f', 'x'.repeat(900));
      await files.write('/q/f', 'y'.repeat(1000));
      await assert.rejects(files.copy('/q/f', '/q/g'), EDQUOT);
      const error = await files.write('/q/f', 'z'.repeat(1001)).catch((thrown: unknown) => thrown);
      const { status, code } = s3FailureOf(error);
      assert.deepEqual([failureOf(error).status, status, code], [507, 403, 'QuotaExceeded']);
      assert.match(replyOf(error).message, /^OOM .*quota/);
      assert.equal(await files.readText('/q/f'), 'y'.repeat(1000));
    }),
  );

  it(
    'is not set below the usage without force, and goes with its directory',
    limited({ files: 5 }, async ({ quotas, a, q }) => {
      await a.put(q, 'f', 500);
      await assert.rejects(quotas.set({ path: '/q' }, { bytes: 499 }), {
        ...EDQUOT,
        reason: /has 500 bytes/,
      });
      await assert.rejects(quotas.set({ path: '/q/f' }, { bytes: 9999 }), { code: 'ENOTDIR' });
      await assert.rejects(quotas.set({ uid: -1 }, { bytes: 1 }), { code: 'EINVAL' });
      await assert.rejects(quotas.remove({ path: '/' }), { code: 'ENODATA' });
      const info = {
        type: 'directory',
        id: q,
        path: '/q',
        bytes: null,
        files: 5,
        usedBytes: 500,
        usedFiles: 1,
      };
      assert.deepEqual(await quotas.list(), [info]);
      await quotas.set({ path: '/q' }, { bytes: 100 }, { force: true });
      await a.files.rename('/q', '/moved');
      assert.deepEqual(await quotas.list(), [{ ...info, path: '/moved', bytes: 100 }]);
      await a.files.setAttributes('/moved/f', { size: 300 });
      await assert.rejects(a.put(q, 'g', 1), EDQUOT);
      await a.files.remove('/moved', { recursive: true });
      assert.deepEqual(await quotas.list(), []);
    }),
  );

  it(
    'shows in df, if it is the tightest',
    limited({ bytes: 1000, files: 9 }, async ({ scene, quotas, a, q }) => {
      scene.cluster.addBlockNode();
      await quotas.set({ path: '/' }, { bytes: 2000 });
      await quotas.set({ uid: 7 }, { files: 2 });
      const file = await a.put(q, 'f', 300);
      await a.put(ROOT_INO, 'g', 1200);
      const df = async (uid: number, ino: Ino): Promise<number[]> => {
        const { totalBytes, availableBytes, files, filesFree } = await a.vfs.statfs(as(uid), ino);
        return [totalBytes, availableBytes, files, filesFree];
      };
      assert.deepEqual(await df(0, file), [2000, 500, 9, 8]);
      await a.files.remove('/g');
      assert.deepEqual(await df(7, q), [1000, 700, 2, 2]);
    }),
  );

  it(
    'gets the credit of a dead mount back, and refuses nothing meanwhile',
    limited({ bytes: 1000 }, async ({ scene, a, q }) => {
      const dying = await scene.mount('dying', { worksAhead: false });
      await dying.put(q, 'small', 1);
      dying.meta.abandon();
      const startMs = scene.cluster.timers.nowMs();
      await a.put(q, 'rest', 999);
      assert.ok(scene.cluster.timers.nowMs() - startMs < CLIENT_OPERATION_TIMEOUT_MS_DEFAULT / 2);
    }),
  );

  it(
    'keeps the room for what a mount that is cut off has accepted',
    limited({ bytes: 1000 }, async ({ scene, a, q }) => {
      const { network, timers, members } = scene.cluster;
      const away = await scene.mount('away', { worksAhead: false });
      const { attr, handle } = await away.vfs.create(ROOT, q, bytes('f'), 0o644, O_RDWR);
      await away.vfs.write(ROOT, attr.ino as Ino, handle, 0, new Uint8Array(600));
      network.partition(
        ['away'],
        members.map(({ address }) => address),
      );
      away.cut();
      timers.after(5_000, () => network.heal());
      await assert.rejects(a.put(q, 'more', 500), EDQUOT);
      await away.vfs.fsync(ROOT, attr.ino as Ino, handle, false);
    }),
  );

  it(
    'refuses a commit in time if its room stays with a mount that cannot store its data',
    limited({ bytes: 1000 }, async ({ scene, a, q }) => {
      const other = await scene.mount('other', { worksAhead: false });
      await other.put(ROOT_INO, 'large', 800);
      await a.put(q, 'small', 10);
      // Each recall is answered, so no single try of the commit takes long.
      a.meta.credit.onRecall(() => a.pause(100).then(() => false));
      await assert.rejects(other.files.link('/large', '/q/large'), { ...EDQUOT, reason: /lent to other/ });
      a.meta.credit.onRecall(async () => true);
      await other.files.link('/large', '/q/large');
    }),
  );

  it(
    'judges a hard link from outside, because the removal of the first name is never refused',
    limited({ bytes: 1000 }, async ({ a, q }) => {
      const outside = await a.busyIn('/');
      await a.put(outside, 'large', 1001);
      await a.put(outside, 'fits', 1000);
      await a.put(q, 'empty', 0);
      await assert.rejects(a.files.link('/large', '/q/large'), EDQUOT);
      await a.files.link('/large', '/again');
      await assert.rejects(a.files.rename('/again', '/q/large'), EDQUOT);
      await a.files.link('/fits', '/q/fits');
      await a.files.remove('/fits');
      await a.files.link('/q/fits', '/q/second');
      await assert.rejects(a.put(q, 'more', 1), EDQUOT);
    }),
  );
});

describe('a quota of a user or a group', () => {
  it(
    'counts in all directories, and judges chown',
    limited({ files: 99 }, async ({ quotas, a, q }) => {
      await quotas.set({ uid: 7 }, { bytes: 1000 });
      await quotas.set({ gid: 8 }, { files: 1 });
      await a.put(ROOT_INO, 'own', 800, as(7));
      await assert.rejects(a.put(q, 'more', 201, as(7)), { ...EDQUOT, reason: /bytes of user 7/ });
      await a.put(q, 'other', 201);
      await assert.rejects(a.files.setAttributes('/q/other', { uid: 7 }), EDQUOT);
      await a.files.setAttributes('/q/other', { gid: 8 });
      await assert.rejects(a.put(q, 'second', 0, as(1, 8)), { ...EDQUOT, reason: /files of group 8/ });
      // The write waits until the removed file is reaped.
      await a.files.remove('/own');
      await a.put(q, 'again', 1000, as(7));
      assert.equal((await quotas.get({ uid: 7 }))[0].usedBytes, 1000);
    }),
  );

  for (const worksAhead of [true, false]) {
    it(
      `has room for a new file after a removal, ${worksAhead ? 'with' : 'without'} write-behind`,
      limited({ files: 99 }, async ({ scene, quotas, a, q }) => {
        const mount = worksAhead ? a : await scene.mount('b', { worksAhead });
        const other = await scene.mount('other', { worksAhead: false });
        await other.put(ROOT_INO, 'stranger', 0);
        await quotas.set({ uid: 7 }, { files: 1 });
        await mount.put(q, 'old', 0, as(7));
        await mount.files.remove('/q/old');
        // The reaper asks about both files at once, while the mount waits for it.
        await other.files.remove('/stranger');
        await mount.put(q, 'new', 0, as(7));
        await assert.rejects(mount.put(q, 'more', 0, as(7)), EDQUOT);
      }),
    );
  }
});

describe('a cluster without quotas', () => {
  it('has no requests for credit and no roll-ups', () =>
    MountScene.run(async (scene) => {
      const [wanted, returned] = [scene.cluster.count('wantCredit'), scene.cluster.count('returnCredit')];
      const a = await scene.mount('a');
      await a.files.write('/d/f', 'text', { parents: true });
      await a.put(await a.busyIn('/d'), 'g', 100);
      await a.files.rename('/d/g', '/g');
      await scene.cluster.timers.sleep(3_000);
      const rollUps = scene.cluster.leader!.replica.proposed.filter(({ body }) => body?.$case === 'rollUp');
      assert.deepEqual([wanted(), returned(), rollUps], [0, 0, []]);
    }));
});
