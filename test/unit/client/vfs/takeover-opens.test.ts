/** A worker dies between the record of a handle and the reply. Its successor fails that open. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import { TABLES } from '../../../../src/client/state/table.ts';
import type { Vfs } from '../../../../src/client/vfs/vfs.ts';
import type { OpContext } from '../../../../src/ports/file-system.ts';
import { MountScene } from '../../../support/meta/mount-scene.ts';
import { SurvivingMount } from '../../../support/mount/surviving-mount.ts';
import { bytes, errnoOf, ROOT } from '../../../support/mount/vfs-fixture.ts';

const OPENS: Record<string, (vfs: Vfs, ctx: OpContext, file: Ino) => Promise<unknown>> = {
  open: (vfs, ctx, file) => vfs.open(ctx, file, O_RDWR),
  create: (vfs, ctx) => vfs.create(ctx, ROOT_INO, bytes('new'), 0o644, O_RDWR),
  tmpfile: (vfs, ctx) => vfs.tmpfile(ctx, ROOT_INO, 0o644, O_RDWR),
  opendir: (vfs, ctx) => vfs.opendir(ctx, ROOT_INO),
};

describe('an open that a successor fails', () => {
  for (const [name, open] of Object.entries(OPENS)) {
    it(`leaves no handle of ${name}, also if the successor dies after its reply`, () =>
      MountScene.run(async (scene) => {
        const mount = await SurvivingMount.start(scene, 'host');
        const file = (await mount.vfs.mknod(ROOT, ROOT_INO, bytes('file'), 0o100644, 0)).ino as Ino;
        const handles = () => mount.readLog()[TABLES].of('HANDLE').inherited().length;
        const interrupt = new AbortController();
        mount.onEvent = (point) => {
          const isDue = mount.counts.kills === 0 ? handles() > 0 : point === 'reply';
          if (!isDue) return;
          mount.kill();
          interrupt.abort();
        };
        assert.equal(await errnoOf(open(mount.vfs, { ...ROOT, signal: interrupt.signal }, file)), 'EINTR');
        await mount.pause(5_000);
        assert.deepEqual([mount.counts.kills, handles()], [2, 0]);
      }));
  }
});
