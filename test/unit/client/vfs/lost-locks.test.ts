/** A mount is cut off while a program has a lock. Another mount uses the file meanwhile. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../../src/base/ids.ts';
import { KIB, SESSION_TTL_MS } from '../../../../src/base/limits.ts';
import { BATCHES_IN_FLIGHT_MAX } from '../../../../src/client/limits.ts';
import { setAttr, setLock } from '../../../../src/client/vfs/op.ts';
import { wholeFileRequests } from '../../../../src/core/namespace/locks/releases.ts';
import { QuotaKind } from '../../../../src/gen/ringfs/v1/usage.ts';
import { MemoryBlockService } from '../../../support/blocks/memory-block-service.ts';
import { MountScene, type SceneMount } from '../../../support/meta/mount-scene.ts';
import { openFile } from '../../../support/meta/scene-file.ts';
import { bytes, errnoOf, gate, ROOT } from '../../../support/mount/vfs-fixture.ts';

const open = (mount: SceneMount, pid = 1) => openFile(mount, '/d/f', pid);

/** `/d/f` is delegated to `first`, whose calls outlast the outage. */
async function setUp(scene: MountScene) {
  const blocks = new MemoryBlockService(scene.blocks.blocks);
  const first = await scene.mount('first', { timeoutMs: 300_000, blocks });
  const other = await scene.mount('other', { timeoutMs: 300_000 });
  await first.files.mkdir('/d');
  const directory = await first.busyIn('/d');
  await first.put(directory, 'f', 4);
  await first.meta.durable();
  const overtake = async (isLocking: boolean) => {
    const theirs = await open(other);
    if (isLocking) await theirs.lock();
    await theirs.write('THEY');
    await theirs.fsync();
    scene.cluster.network.heal();
    await first.pause(10_000);
    return theirs;
  };
  return { first, other, blocks, directory, overtake, ours: await open(first) };
}

/** The next change of a mount that is cut off then has to wait. */
async function fillLog({ vfs, meta }: SceneMount, directory: Ino) {
  for (let i = 0; i < BATCHES_IN_FLIGHT_MAX; i++) {
    await vfs.mkdir(ROOT, directory, bytes(`${i}`), 0o755);
    void meta.durable();
  }
}

describe('a call that waits while its lock is lost fails, and changes nothing', () => {
  for (const hasQuota of [false, true]) {
    for (const waitsFor of ['a block', 'the leader'] as const) {
      for (const call of ['truncate', 'punch', 'copy', 'unlock'] as const) {
        it(`${call}, waiting for ${waitsFor}${hasQuota ? ', under a quota' : ''}`, () =>
          MountScene.run(async (scene) => {
            const { first, other, blocks, directory, overtake, ours } = await setUp(scene);
            const target = { kind: QuotaKind.DIRECTORY, id: directory };
            if (hasQuota) {
              await other.meta.quotas.change({
                target,
                bytes: { value: 1e9 },
                files: undefined,
                force: false,
              });
            }
            await ours.lock();
            const upload = gate();
            blocks.hooks.beforePut = upload.wait;
            if (waitsFor === 'a block') await ours.write('x'.repeat(64 * KIB));
            await first.pause(2_000);
            first.isolate();
            await first.pause(15_000);
            const outcome = errnoOf(ours[call]());
            const theirs = await overtake(true);
            upload.open();
            assert.deepEqual([await outcome, await theirs.read()], ['EIO', 'THEY']);
          }));
      }
    }
  }

  it('a commit for the cluster, right after a lock that the mount has granted', () =>
    MountScene.run(async (scene) => {
      const { first, overtake, ours } = await setUp(scene);
      const { ino } = await first.files.stat('/d/f');
      await ours.lock();
      assert.equal(first.meta.stats().locksUnreported, 1);
      first.isolate();
      // A commit with blocks that are not in memory is never answered ahead.
      const options = { sameSession: true, uploadedAt: first.meta.seenIndex() };
      const outcome = errnoOf(first.meta.commit([setAttr({ ino, size: 1, clearSuidSgid: false })], options));
      const theirs = await overtake(true);
      assert.deepEqual([await outcome, await theirs.read()], ['EIO', 'THEY']);
    }));

  it('a request for a lock, which the next session would not count', () =>
    MountScene.run(async (scene) => {
      const { first, other, ours } = await setUp(scene);
      const wanted = wholeFileRequests((await first.files.stat('/d/f')).ino)[0]!;
      await ours.lock();
      first.isolate();
      const request = setLock({ ...wanted, owner: 99, ticket: 99 });
      const outcome = errnoOf(first.meta.commit([request], { sameSession: true }));
      await first.pause(SESSION_TTL_MS + 10_000);
      await scene.cluster.evict(first.meta);
      scene.cluster.network.heal();
      assert.deepEqual([await outcome, await other.meta.getLock(wanted)], ['EIO', undefined]);
    }));

  it('fsync, waiting for room in the log of changes', () =>
    MountScene.run(async (scene) => {
      const { first, directory, overtake, ours } = await setUp(scene);
      await ours.lock();
      await first.pause(2_000);
      first.isolate();
      await fillLog(first, directory);
      await ours.write('we');
      const outcome = errnoOf(ours.fsync());
      const theirs = await overtake(true);
      assert.deepEqual([await outcome, await theirs.read()], ['EIO', 'THEY']);
    }));
});

describe('after a conflict copy has taken over the descriptors of a locked file', () => {
  for (const lock of ['held', 'released', 'awaited'] as const) {
    it(`the original is free, and they get no lock: it was ${lock}`, () =>
      MountScene.run(async (scene) => {
        const { first, overtake, ours } = await setUp(scene);
        const [idle, waiter] = [await open(first, 2), await open(first, 3)];
        await ours.lock();
        const waited = lock === 'awaited' ? errnoOf(waiter.lock()) : 'EIO';
        await first.pause(1_500);
        const { session } = first.meta.stats();
        first.isolate();
        if (lock === 'released') await ours.unlock();
        await ours.write('we');
        await ours.flush();
        const theirs = await overtake(false);
        assert.deepEqual([first.meta.stats().session, first.meta.stats().conflicts], [session, 1]);
        await theirs.tryLock();
        assert.deepEqual([await waited, await errnoOf(idle.lock())], ['EIO', 'EIO']);
        await theirs.unlock();
        const again = await open(first);
        await again.tryLock();
        assert.equal(await again.read(), 'THEY');
      }));
  }
});

describe('a conflict', () => {
  it('does not fail a call that waits under the lock of another file', () =>
    MountScene.run(async (scene) => {
      const { first, directory, overtake, ours } = await setUp(scene);
      await first.put(directory, 'g', 4);
      const intact = await openFile(first, '/d/g', 2);
      await intact.lock();
      await first.pause(2_000);
      first.isolate();
      await ours.write('we');
      await ours.flush();
      await fillLog(first, directory);
      const outcome = errnoOf(intact.truncate());
      await overtake(false);
      assert.equal(first.meta.stats().conflicts, 1);
      assert.deepEqual([await outcome, (await intact.read()).length], [undefined, 1]);
    }));

  it('fails the waiting fsync of every descriptor', () =>
    MountScene.run(async (scene) => {
      const { first, directory, overtake, ours } = await setUp(scene);
      const { vfs } = first;
      const files = [ours, await open(first)];
      const handles = [await vfs.opendir(ROOT, directory), await vfs.opendir(ROOT, directory)];
      const syncDirectories = () => handles.map((handle) => errnoOf(vfs.fsyncdir(ROOT, directory, handle)));
      first.isolate();
      await ours.write('we');
      await ours.flush();
      const outcomes = [...files.map((file) => errnoOf(file.fsync())), ...syncDirectories()];
      await overtake(false);
      assert.deepEqual(await Promise.all(outcomes), ['EIO', 'EIO', 'EIO', 'EIO']);
      assert.deepEqual(await Promise.all(syncDirectories()), [undefined, undefined]);
    }));
});

describe('a descriptor whose lock is lost', () => {
  async function lose(scene: MountScene, meanwhile?: (ours: Awaited<ReturnType<typeof open>>) => void) {
    const s = await setUp(scene);
    await s.ours.lock();
    await s.first.pause(2_000);
    s.first.isolate();
    await s.first.pause(5_000);
    meanwhile?.(s.ours);
    await scene.cluster.evict(s.first.meta);
    return { ...s, theirs: await s.overtake(true) };
  }

  it('reads nothing that the next holder has written, but a new descriptor does', () =>
    MountScene.run(async (scene) => {
      let waiting: Promise<unknown> | undefined;
      const { first, ours } = await lose(scene, (file) => {
        waiting = errnoOf(file.read());
      });
      assert.deepEqual([await waiting, await errnoOf(ours.read())], ['EIO', 'EIO']);
      assert.equal(await (await open(first)).read(), 'THEY');
    }));

  it('puts the later pages of its map into one conflict copy', () =>
    MountScene.run(async (scene) => {
      const { other, ours, theirs } = await lose(scene);
      await ours.write('w', { fromPageCache: true });
      await ours.write('e', { fromPageCache: true }, 1);
      assert.equal(await errnoOf(ours.fsync()), 'EIO');
      const contents: string[] = [];
      for await (const { name } of other.files.list('/d')) {
        if (name !== 'f') contents.push(await other.files.readText(`/d/${name}`));
      }
      assert.deepEqual([await theirs.read(), contents], ['THEY', ['weEY']]);
    }));
});
