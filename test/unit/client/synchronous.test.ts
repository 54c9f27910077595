/** A mount that could work ahead, but does not: the kernel may not tell it of sync(2). */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { KIB, MIB } from '../../../src/base/limits.ts';
import { O_RDWR } from '../../../src/base/posix.ts';
import { REST_AFTER_MS } from '../../../src/server/meta/limits.ts';
import { MountScene, type SceneMount } from '../../support/meta/mount-scene.ts';
import { bytes, ROOT } from '../../support/mount/vfs-fixture.ts';

const SYNCHRONOUS = { worksAhead: false, client: { mayWorkAhead: true }, vfs: { isPrompt: () => true } };

async function opened({ vfs }: SceneMount, name: string) {
  const { handle, attr } = await vfs.create(ROOT, ROOT_INO, bytes(name), 0o644, O_RDWR);
  return (offset: number, size: number, append = false) =>
    vfs.write(ROOT, attr.ino as Ino, handle, offset, new Uint8Array(size).fill(offset / KIB), { append });
}

async function saveMany(mount: SceneMount, name: string): Promise<void> {
  const directory = (await mount.vfs.mkdir(ROOT, ROOT_INO, bytes(name), 0o755)).ino as Ino;
  for (let at = 0; at < 20; at++) await mount.put(directory, `f${at}`, 10).then(() => mount.pause(20));
}

describe('a synchronous mount', () => {
  it('acknowledges nothing ahead of the cluster, until it is told to work ahead', () =>
    MountScene.run(async (scene) => {
      const mount = await scene.mount('mount', SYNCHRONOUS);
      // A new leader delegates nothing at first.
      await mount.pause(2_000);
      await saveMany(mount, 'early');
      const { changesAhead, delegations, session } = mount.meta.stats();
      assert.deepEqual([changesAhead, delegations], [0, 0]);
      await mount.meta.workAhead();
      await saveMany(mount, 'late');
      assert.ok(mount.meta.stats().changesAhead > 0);
      assert.equal(mount.meta.stats().session, session);
    }));

  it('rests when it is idle', () =>
    MountScene.run(
      async (scene) => {
        const mount = await scene.mount('mount', SYNCHRONOUS);
        await mount.pause(2 * REST_AFTER_MS);
        assert.equal(mount.meta.stats().leaseHeld, false);
      },
      { server: { resting: { awakeMax: 0, afterMs: REST_AFTER_MS } } },
    ));

  for (const [what, size, append] of [
    ['a line', 10, false],
    ['an append', 10, true],
    ['a large write', 5 * MIB, false],
  ] as const) {
    it(`sends ${what} of an open file at once, also while the program goes on`, () =>
      MountScene.run(async (scene) => {
        const [mount, other] = [await scene.mount('mount', SYNCHRONOUS), await scene.mount('other')];
        const write = await opened(mount, 'f');
        await write(0, size, append);
        for (let more = 0; more < 80; more++) {
          await write(size + more, 1, append);
          await mount.pause(1);
        }
        assert.ok((await other.files.stat('f')).size > size);
      }));
  }

  it('keeps the blocks of a stream whole', () =>
    MountScene.run(async (scene) => {
      const mount = await scene.mount('mount', SYNCHRONOUS);
      const write = await opened(mount, 'f');
      for (let at = 0; at < 9 * MIB; at += 128 * KIB) await write(at, 128 * KIB).then(() => mount.pause(4));
      await mount.pause(100);
      const { dirtyBytes, writeBack } = mount.vfs.stats();
      assert.deepEqual([dirtyBytes, writeBack.blocksPut], [0, 3]);
    }));
});
