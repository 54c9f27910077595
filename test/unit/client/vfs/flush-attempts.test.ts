/** How often a flush is tried before its data is dropped. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type ErrnoName, FsError } from '../../../../src/base/errno.ts';
import {
  VFS_CLOSED_FLUSH_ATTEMPTS_MAX,
  VFS_FAILED_FLUSH_ATTEMPTS_MAX,
} from '../../../../src/client/vfs/limits.ts';
import {
  bytes,
  Cluster,
  createFile,
  errnoOf,
  ROOT,
  readPath,
  text,
} from '../../../support/mount/vfs-fixture.ts';

async function writtenFile(append = false) {
  const cluster = new Cluster();
  const { vfs, meta } = cluster.mount();
  const { ino, handle } = await createFile(vfs, 'f');
  const write = (data: string): Promise<number> => vfs.write(ROOT, ino, handle, 0, bytes(data), { append });
  await write('data');
  const fail = async (code: ErrnoName, times: number): Promise<void> => {
    for (let i = 0; i < times; i++) {
      meta.failNextCommit(new FsError(code));
      assert.equal(await errnoOf(vfs.fsync(ROOT, ino, handle, false)), code);
    }
  };
  const stored = async (): Promise<string> => {
    await vfs.quiesce();
    return text(await readPath(cluster.mount().vfs, 'f'));
  };
  return { meta, write, fail, stored, release: () => vfs.release(ino, handle) };
}

describe('unflushed data', () => {
  it('survives one EIO after many ENOSPC', async () => {
    const { fail, stored } = await writtenFile();
    await fail('ENOSPC', VFS_FAILED_FLUSH_ATTEMPTS_MAX);
    await fail('EIO', 1);
    assert.equal(await stored(), 'data');
  });

  it('survives one EIO after earlier data was given up', async () => {
    const { write, fail, stored } = await writtenFile();
    await fail('EIO', VFS_FAILED_FLUSH_ATTEMPTS_MAX);
    await write('new');
    await fail('EIO', 1);
    assert.equal(await stored(), 'new');
  });

  it('survives one EIO after an earlier append was sent again', async () => {
    const { write, fail, stored } = await writtenFile(true);
    await fail('EIO', VFS_FAILED_FLUSH_ATTEMPTS_MAX - 1);
    assert.equal(await stored(), 'data');
    await write('new');
    await fail('EIO', 1);
    assert.equal(await stored(), 'datanew');
  });

  it('is tried again after the last close, however often it was refused before', async () => {
    const { meta, fail, stored, release } = await writtenFile();
    await fail('ENOSPC', VFS_CLOSED_FLUSH_ATTEMPTS_MAX);
    meta.failNextCommit(new FsError('ENOSPC'));
    await release();
    assert.equal(await stored(), 'data');
  });
});
