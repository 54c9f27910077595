import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { MOUNT_PATIENCE_MS } from '../../../src/base/limits.ts';
import { Patience } from '../../../src/library/patience.ts';
import { MountScene } from '../../support/meta/mount-scene.ts';
import { errnoOf } from '../../support/mount/vfs-fixture.ts';

const TIMEOUT_MS = 30_000;

describe('a new mount that needs the directory of a dead one', () => {
  const start = (then: (scene: MountScene, patience: Patience) => void) => {
    const scene = new MountScene({ server: { patienceMs: MOUNT_PATIENCE_MS } });
    const run = async () => {
      const dead = await scene.mount('dead');
      await dead.busyIn('/');
      dead.isolate();
      const patience = new Patience(scene.cluster.timers);
      const { meta } = await scene.mount('next', {
        timeoutMs: TIMEOUT_MS,
        client: { isHard: patience.isHard },
      });
      patience.starting(TIMEOUT_MS, () => meta.stats().leader !== undefined);
      scene.cluster.timers.after(1_000, () => then(scene, patience));
      return await errnoOf(meta.getattr(ROOT_INO));
    };
    return scene.cluster.timers.resolve(run());
  };

  it('outlasts the wait for it', async () => {
    assert.equal(await start(() => undefined), undefined);
  });

  it('times out if the leader goes', async () => {
    assert.equal(await start((scene) => scene.cluster.depose()), 'ETIMEDOUT');
  });

  it('times out once it serves as a soft mount', async () => {
    assert.equal(await start((_, patience) => patience.set(false)), 'ETIMEDOUT');
  });
});
