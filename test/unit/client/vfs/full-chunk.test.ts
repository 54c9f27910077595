/** Writes that meet the limits of a commit or of a chunk row. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import {
  BLOCK_SIZE_BYTES_MAX,
  CHUNK_SIZE_BYTES,
  INLINE_BYTES_MAX,
  PACKED_FILE_BYTES_MAX,
} from '../../../../src/base/limits.ts';
import { O_APPEND, O_RDONLY, O_RDWR } from '../../../../src/base/posix.ts';
import { VFS_FULL_CHUNK_ATTEMPTS_MAX } from '../../../../src/client/vfs/limits.ts';
import { writeExtents } from '../../../../src/client/vfs/op.ts';
import { inlineExtent } from '../../../../src/content/extents.ts';
import { isPacked } from '../../../../src/core/namespace/extents.ts';
import { INLINE_BYTES_PER_CHUNK_MAX } from '../../../../src/core/namespace/limits.ts';
import { EXTENTS_PER_COMMIT_MAX } from '../../../../src/core/rules/limits.ts';
import { MountScene } from '../../../support/meta/mount-scene.ts';
import { bytes, Cluster, createFile, ROOT, readAll } from '../../../support/mount/vfs-fixture.ts';

describe('written data at a limit', () => {
  it('is stored if one window has more ranges than a commit takes', () =>
    MountScene.run(async (scene) => {
      const { vfs } = await scene.mount('m', { worksAhead: false });
      const { ino, handle } = await createFile(vfs, 'f');
      const expected = Buffer.alloc(EXTENTS_PER_COMMIT_MAX * 16 + 8);
      for (let at = 0; at < expected.length; at += 16) {
        assert.ok(
          vfs.tryWrite(handle, at, expected.fill(1, at, at + 8).subarray(at, at + 8), {
            unlessSuidSgid: false,
          }),
        );
      }
      await vfs.fsync(ROOT, ino, handle, false);
      assert.ok(expected.equals(await readAll(vfs, ino, handle)));
    }));

  it('is stored in a chunk that copies of packed files have filled', () =>
    MountScene.run(async (scene) => {
      const writer = await scene.mount('writer');
      await writer.files.mkdir('/d');
      const packed = await writer.put(await writer.busyIn('/d'), 'packed', PACKED_FILE_BYTES_MAX);
      await writer.meta.durable();
      const { vfs, meta } = await scene.mount('m', { worksAhead: false });
      const source = { ino: packed, handle: (await vfs.open(ROOT, packed, O_RDONLY)).handle, offset: 0 };
      const file = await createFile(vfs, 'f');
      const copies = INLINE_BYTES_PER_CHUNK_MAX / PACKED_FILE_BYTES_MAX;
      const expected = Buffer.alloc(copies * BLOCK_SIZE_BYTES_MAX + 1);
      for (let offset = 0; offset < expected.length - 1; offset += BLOCK_SIZE_BYTES_MAX) {
        await vfs.copyFileRange(ROOT, source, { ...file, offset }, PACKED_FILE_BYTES_MAX);
        expected.fill(1, offset, offset + PACKED_FILE_BYTES_MAX);
      }
      assert.ok((await meta.getChunks(file.ino, 0, 1)).chunks[0]!.extents.every(isPacked));
      await vfs.write(ROOT, file.ino, file.handle, expected.length - 1, new Uint8Array(1));
      await vfs.fsync(ROOT, file.ino, file.handle, false);
      assert.ok(expected.equals(await readAll(vfs, file.ino, file.handle, expected.length)));
    }));

  it('is appended to a full chunk that other mounts have begun', async () => {
    const cluster = new Cluster();
    const { vfs } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'log', O_RDWR | O_APPEND);
    const extents = Array.from({ length: INLINE_BYTES_PER_CHUNK_MAX / INLINE_BYTES_MAX }, (_, i) =>
      inlineExtent(CHUNK_SIZE_BYTES + i * INLINE_BYTES_MAX, new Uint8Array(INLINE_BYTES_MAX)),
    );
    const fill = writeExtents({ ino, extents, clearSuidSgid: false, keepSize: false, keepTimes: false });
    await cluster.meta.client().commit([fill]);
    await vfs.write(ROOT, ino, handle, 0, bytes('line'));
    await vfs.fsync(ROOT, ino, handle, false);
    assert.equal((await vfs.getattr(ROOT, ino)).size, CHUNK_SIZE_BYTES + INLINE_BYTES_PER_CHUNK_MAX + 4);
  });

  it('is stored after any number of full chunks, if the file is never without unflushed data', async () => {
    const cluster = new Cluster();
    const { vfs, meta } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'f');
    const write = async (): Promise<void> => void (await vfs.write(ROOT, ino, handle, 0, bytes('x')));
    await write();
    cluster.meta.hooks.afterCommit = write;
    for (let i = 0; i <= VFS_FULL_CHUNK_ATTEMPTS_MAX; i++) {
      meta.failNextCommit(new FsError('E2BIG'));
      await vfs.fsync(ROOT, ino, handle, false);
    }
    assert.equal(vfs.lossCounts.files, 0);
  });
});
