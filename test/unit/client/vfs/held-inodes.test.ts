import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import { VFS_LOOKUP_HOLD_MS } from '../../../../src/client/vfs/limits.ts';
import {
  bytes,
  Cluster,
  createFile,
  ROOT,
  readAll,
  settle,
  text,
} from '../../../support/mount/vfs-fixture.ts';

/** The kernel has looked a file up long ago, and another mount has deleted it. */
async function deletedFile(kernel: { isUsed: boolean; canEvict: boolean }) {
  const cluster = new Cluster();
  const { vfs, timers } = cluster.mount();
  vfs.useKernel({
    canEvict: () => kernel.canEvict,
    evict: async (inos: readonly Ino[]) => {
      if (!kernel.isUsed) for (const each of inos) vfs.forget(each, 1);
    },
    forgotten: () => {},
    queuedPages: () => undefined,
  });
  const { ino, handle } = await createFile(vfs, 'f');
  await vfs.release(ino, handle);
  timers.advance(2 * VFS_LOOKUP_HOLD_MS);
  await cluster.mount().vfs.unlink(ROOT, ROOT_INO, bytes('f'));
  const write = async (content: string) => {
    const opened = await vfs.open(ROOT, ino, O_RDWR);
    await vfs.write(ROOT, ino, opened.handle, 0, bytes(content));
    await vfs.flush(ROOT, ino, opened.handle);
    await vfs.release(ino, opened.handle);
  };
  return { vfs, timers, ino, write, reap: () => cluster.meta.reapOrphans() };
}

describe('a deleted file that the kernel references', () => {
  it('stays while it is in use, and goes when it is merely cached', async () => {
    const kernel = { isUsed: true, canEvict: true };
    const { reap } = await deletedFile(kernel);
    assert.equal(await reap(), 0);
    kernel.isUsed = false;
    assert.equal(await reap(), 1);
  });

  it('goes if the kernel cannot be asked', async () => {
    const { reap } = await deletedFile({ isUsed: true, canEvict: false });
    assert.equal(await reap(), 1);
  });

  it('keeps what is written to it beyond the last close', async () => {
    const { vfs, timers, ino, write } = await deletedFile({ isUsed: true, canEvict: true });
    await write('kept');
    timers.advance(1000);
    await settle();
    assert.equal(vfs.stats().dirtyBytes, 0);
    assert.equal(text(await readAll(vfs, ino, (await vfs.open(ROOT, ino, O_RDWR)).handle)), 'kept');
  });

  it('costs no commit if the kernel forgets it after the last close', async () => {
    const { vfs, ino, write } = await deletedFile({ isUsed: true, canEvict: true });
    await write('temporary');
    vfs.forget(ino, 1);
    const { dirtyBytes, openInodes, writeBack } = vfs.stats();
    assert.deepEqual([dirtyBytes, openInodes, writeBack.commits], [0, 0, 0]);
  });
});
