import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { O_RDWR } from '../../../src/base/posix.ts';
import {
  FALLOC_KEEP_SIZE,
  FALLOC_PUNCH_HOLE,
  FALLOC_ZERO_RANGE,
} from '../../../src/client/vfs/ops/fallocate.ts';
import { Quotas } from '../../../src/library/quotas.ts';
import type { WriteOptions } from '../../../src/ports/file-system.ts';
import { MountScene, type SceneMount } from '../../support/meta/mount-scene.ts';
import { bytes } from '../../support/mount/vfs-fixture.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';

const EDQUOT = { code: 'EDQUOT' };
/** The unit of all offsets, lengths and quotas here. A hundred of them are whole pages. */
const KIB = 1024;
const USER = { caller: { uid: 7, gid: 7, pid: 1 } };

/** Opens a file of USER, and makes it unless `existing` is given. */
async function open({ vfs }: SceneMount, directory: Ino, name: string, existing?: Ino) {
  const made = existing ? undefined : await vfs.create(USER, directory, bytes(name), 0o644, O_RDWR);
  const ino = existing ?? (made!.attr.ino as Ino);
  const { handle } = made ?? (await vfs.open(USER, ino, O_RDWR));
  return {
    ino,
    allocate: (offset: number, length: number, mode = 0) =>
      vfs.fallocate(USER, ino, handle, mode, offset * KIB, length * KIB),
    write: (offset: number, length: number, options?: WriteOptions) =>
      vfs.write(USER, ino, handle, offset * KIB, new Uint8Array(length * KIB), options),
    sync: () => vfs.fsync(USER, ino, handle, false),
    close: () => vfs.release(ino, handle).then(() => vfs.forget(ino, 1)),
  };
}

for (const worksAhead of [true, false]) {
  /** USER has a quota of 1,000 KiB. */
  const site = (work: (a: SceneMount, b: SceneMount, d: Ino) => Promise<void>) => (): Promise<void> =>
    MountScene.run(async (scene) => {
      scene.cluster.addBlockNode();
      const [a, b] = [await scene.mount('a', { worksAhead }), await scene.mount('b', { worksAhead })];
      await a.files.mkdir('/d');
      await new Quotas(b.meta).setDefault({ bytes: 1000 * KIB });
      await work(a, b, await a.busyIn('/d'));
      await Promise.all([a, b].map(({ vfs }) => vfs.storeAll()));
      assert.deepEqual((await namespaceFindings(scene.cluster.machine.store)).findings, []);
    });

  describe(`fallocate ${worksAhead ? 'with' : 'without'} write-behind`, () => {
    it(
      'takes room from all others, and no quota refuses a write into its range',
      site(async (a, b, d) => {
        const f = await open(a, d, 'f');
        await f.allocate(100, 600);
        await f.allocate(700, 200, FALLOC_KEEP_SIZE);
        assert.equal((await a.vfs.statfs(USER, d)).availableBytes, 200 * KIB);
        const g = await open(b, ROOT_INO, 'g');
        for (const mode of [0, FALLOC_KEEP_SIZE, FALLOC_ZERO_RANGE]) {
          await assert.rejects(g.allocate(0, 201, mode), EDQUOT);
        }
        await assert.rejects(g.write(0, 201), EDQUOT);
        await f.write(0, 100);
        await g.write(0, 100);
        await assert.rejects(g.write(100, 1), EDQUOT);
        await f.allocate(0, 900, FALLOC_KEEP_SIZE);
        await f.write(100, 200);
        await f.write(300, 200, { fromPageCache: true });
        await f.write(700, 200, { append: true });
        await assert.rejects(f.write(900, 1, { append: true }), EDQUOT);
        assert.equal((await a.files.stat('/d/f')).allocatedBytes, 900 * KIB);
        await f.sync();
        const other = await open(b, d, 'f', f.ino);
        await other.write(400, 400);
        await other.sync();
        assert.equal((await b.files.stat('/d/f')).allocatedBytes, 900 * KIB);
      }),
    );

    it(
      'keeps earlier writes when it is refused',
      site(async (a, b, d) => {
        const f = await open(a, d, 'f');
        await f.write(0, 500);
        await assert.rejects(f.allocate(0, 1001), EDQUOT);
        await f.sync();
        assert.equal((await b.files.stat('/d/f')).size, 500 * KIB);
      }),
    );

    it(
      'gives its room back with a hole, a truncation and a removal',
      site(async (a, b, d) => {
        const [f, g] = [await open(a, d, 'f'), await open(b, ROOT_INO, 'g')];
        await f.allocate(0, 1000);
        await f.allocate(100, 200, FALLOC_PUNCH_HOLE | FALLOC_KEEP_SIZE);
        await g.allocate(0, 200);
        await assert.rejects(f.write(100, 1), EDQUOT);
        await a.vfs.setattr(USER, f.ino, { size: 700 * KIB });
        await g.allocate(0, 500);
        await assert.rejects(g.allocate(0, 501), EDQUOT);
        await f.close();
        await a.vfs.unlink(USER, d, bytes('f'));
        await g.allocate(0, 1000);
      }),
    );
  });
}

it('reserved ranges lower the free space, and leave no room for a second fallocate', () =>
  MountScene.run(async (scene) => {
    scene.cluster.addBlockNode();
    const [a, b] = [await scene.mount('a'), await scene.mount('b')];
    const [f, g] = [await open(a, ROOT_INO, 'f'), await open(b, ROOT_INO, 'g')];
    const before = await a.vfs.statfs(USER);
    const most = Math.floor((before.availableBytes * 0.6) / KIB);
    await g.allocate(0, 1);
    await g.sync();
    await f.allocate(0, most);
    await f.allocate(0, most);
    const after = await a.vfs.statfs(USER);
    assert.deepEqual(
      [after.totalBytes, after.availableBytes],
      [before.totalBytes, before.availableBytes - (most + 1) * KIB],
    );
    await assert.rejects(f.allocate(most, most), { code: 'ENOSPC' });
    await assert.rejects(g.allocate(0, most), { code: 'ENOSPC' });
  }));
