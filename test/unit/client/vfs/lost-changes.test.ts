import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { VFS_LOSSES_MAX } from '../../../../src/client/vfs/limits.ts';
import { Vfs } from '../../../../src/client/vfs/vfs.ts';
import type { MetaService } from '../../../../src/ports/meta-service.ts';
import { MemoryBlockService } from '../../../support/blocks/memory-block-service.ts';
import { Cluster, errnoOf, HandTimers, ROOT, recordingLogger } from '../../../support/mount/vfs-fixture.ts';

describe('a lost change of a directory', () => {
  it('is reported once by fsync, even after many losses that no program has asked about', async () => {
    const meta: MetaService = new Cluster().meta.client();
    let lose: Parameters<MetaService['onLoss']>[0] = () => undefined;
    meta.onLoss = (listener) => {
      lose = listener;
    };
    const [blocks, timers, logger] = [new MemoryBlockService(), new HandTimers(), recordingLogger([])];
    const vfs = new Vfs({ meta, blocks, timers, logger });
    const earlier = Array.from({ length: VFS_LOSSES_MAX }, (_, i) => (100 + i) as Ino);
    for (const inos of [earlier, [ROOT_INO]]) lose(inos, new FsError('EIO'));
    const handle = await vfs.opendir(ROOT, ROOT_INO);
    for (const code of ['EIO', undefined]) {
      assert.equal(await errnoOf(vfs.fsyncdir(ROOT, ROOT_INO, handle)), code);
    }
  });
});
