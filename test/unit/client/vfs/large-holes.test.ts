import assert from 'node:assert/strict';
import { it } from 'node:test';
import { BLOCK_SIZE_BYTES_MAX, CHUNK_SIZE_BYTES } from '../../../../src/base/limits.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import {
  FALLOC_KEEP_SIZE,
  FALLOC_PUNCH_HOLE,
  FALLOC_ZERO_RANGE,
} from '../../../../src/client/vfs/ops/fallocate.ts';
import { MountScene } from '../../../support/meta/mount-scene.ts';
import { bytes, ROOT } from '../../../support/mount/vfs-fixture.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

const GIB = 2 ** 30;
const BLOCK = BLOCK_SIZE_BYTES_MAX;
/** The file has two runs of data, with a long hole between them. */
const RUN_BYTES = 10 * GIB;
const SECOND_RUN = 2 ** 45;
const SIZE = SECOND_RUN + RUN_BYTES;

const CASES = [
  { what: 'a punched hole', mode: FALLOC_PUNCH_HOLE | FALLOC_KEEP_SIZE, end: SIZE - 7, left: 12 },
  { what: 'a range of zeros beyond the end', mode: FALLOC_ZERO_RANGE, end: 2 * SIZE, left: 5 },
];

for (const { what, mode, end, left } of CASES) {
  for (const worksAhead of [false, true]) {
    it(`${what} frees at most 64 chunks in one command${worksAhead ? ', under a delegation' : ''}`, () =>
      MountScene.run(async (scene) => {
        const mount = await scene.mount('a', { worksAhead });
        const { meta, vfs } = mount;
        const { attr, handle } = await vfs.create(ROOT, await mount.busyIn('/'), bytes('f'), 0o644, O_RDWR);
        const ino = attr.ino as never;
        for (const start of [0, SECOND_RUN]) {
          const extents = Array.from({ length: RUN_BYTES / BLOCK }, (_, i) =>
            op.block(start + i * BLOCK, BLOCK, 'block'),
          );
          await meta.commit([op.write(ino, extents)], { uploadedAt: meta.seenIndex() });
        }
        await meta.durable();
        await vfs.write(ROOT, ino, handle, SECOND_RUN / 2, bytes('unflushed'));
        const freed: number[] = [];
        scene.cluster.member(0).replica.onApplied((batch) => {
          for (const { changes } of batch.map(({ outcome }) => outcome)) {
            const before = changes?.before[0]?.allocatedBytes;
            if (before !== undefined) freed.push(before - changes!.inodes[0]!.attr.allocatedBytes);
          }
        });

        await vfs.fallocate(ROOT, ino, handle, mode, 5, end - 5);
        await vfs.fsync(ROOT, ino, handle, false);

        const { size, allocatedBytes } = await (await scene.mount('b')).meta.getattr(ino);
        assert.deepEqual({ size, allocatedBytes }, { size: Math.max(SIZE, end), allocatedBytes: left });
        assert.ok(Math.max(...freed) <= 64 * CHUNK_SIZE_BYTES, `${freed}`);
        assert.ok(freed.length < 12, 'the hole between the runs takes no commits');
      }));
  }
}
