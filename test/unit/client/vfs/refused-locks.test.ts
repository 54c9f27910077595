import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import { LOCK_END_MAX } from '../../../../src/core/namespace/locks/ranges.ts';
import { LOCK_HOLDER_WAIT_MS } from '../../../../src/server/meta/limits.ts';
import { MountScene, type SceneMount } from '../../../support/meta/mount-scene.ts';
import { ROOT } from '../../../support/mount/vfs-fixture.ts';

const AT_ONCE_MS = 50;

/** `refusalMs` is the time that a second mount, or `by`, needs to refuse the lock of `holder`. */
async function withHolder(scene: MountScene) {
  const holder = await scene.mount('holder', { worksAhead: false });
  const rival = await scene.mount('rival', { worksAhead: false });
  const ino = await holder.put(ROOT_INO, 'f', 0);
  let owner = 0n;
  const lock = async ({ vfs }: SceneMount): Promise<void> => {
    const request = { flock: true, type: 'write', first: 0n, last: LOCK_END_MAX, pid: 1 } as const;
    const { handle } = await vfs.open(ROOT, ino, O_RDWR);
    await vfs.setlk(ROOT, ino, handle, { ...request, owner: ++owner }, false);
  };
  await lock(holder);
  const refusalMs = async (by = rival): Promise<number> => {
    const startMs = scene.cluster.timers.nowMs();
    await assert.rejects(lock(by), { code: 'EAGAIN' });
    return scene.cluster.timers.nowMs() - startMs;
  };
  return { holder, refusalMs };
}

describe('a lock that does not wait', () => {
  it('is refused at once while the holder has it, on either mount', () =>
    MountScene.run(async (scene) => {
      const { holder, refusalMs } = await withHolder(scene);
      assert.ok((await refusalMs()) < AT_ONCE_MS);
      assert.ok((await refusalMs(holder)) < AT_ONCE_MS);
    }));

  for (const isHeard of [false, true]) {
    it(`waits only once for a holder that is ${isHeard ? 'deaf' : 'dead'}`, () =>
      MountScene.run(async (scene) => {
        const { holder, refusalMs } = await withHolder(scene);
        await refusalMs();
        holder.isolate({ isHeard });
        assert.ok((await refusalMs()) < LOCK_HOLDER_WAIT_MS + AT_ONCE_MS);
        assert.ok((await refusalMs()) < AT_ONCE_MS);
      }));
  }
});
