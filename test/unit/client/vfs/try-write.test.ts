import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import {
  bytes,
  Cluster,
  createFile,
  errnoOf,
  ROOT,
  readPath,
  SMALL,
  text,
} from '../../../support/mount/vfs-fixture.ts';

describe('a write without waiting', () => {
  const PLAIN = { unlessSuidSgid: false };

  it('is counted, read back and flushed like any other', async () => {
    const cluster = new Cluster();
    const { vfs } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'f');
    assert.ok(vfs.tryWrite(handle, 0, bytes('ab'), PLAIN));
    assert.ok(vfs.tryWrite(handle, 0, bytes('cd'), { ...PLAIN, append: true }));
    assert.deepEqual(vfs.stats().operations.find(({ kind }) => kind === 'write')?.outcomes, { ok: 2 });
    await vfs.fsync(ROOT, ino, handle, false);
    assert.equal(text(await readPath(cluster.mount().vfs, 'f')), 'abcd');
    assert.equal(vfs.stats().dirtyBytes, 0);
  });

  it('leaves to `write` what has to wait, to fail or to clear a bit', async () => {
    const cluster = new Cluster();
    const { vfs } = cluster.mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.setattr(ROOT, ino, { mode: 0o4755 });
    assert.ok(vfs.tryWrite(handle, 0, bytes('a'), PLAIN));
    const refused = [
      vfs.tryWrite(handle + 1, 0, bytes('b'), PLAIN),
      vfs.tryWrite(handle, -1, bytes('b'), PLAIN),
      vfs.tryWrite(handle, Number.MAX_SAFE_INTEGER, bytes('b'), PLAIN),
      vfs.tryWrite(handle, 0, new Uint8Array(SMALL.dirtyBytesMax!), PLAIN),
      vfs.tryWrite(handle, 0, bytes('b'), { unlessSuidSgid: true }),
    ];
    assert.deepEqual(refused, [false, false, false, false, false]);
    assert.equal(vfs.stats().dirtyBytes, 1);
    cluster.meta.hooks.beforeCommit = () => Promise.reject(new FsError('ENOSPC'));
    await vfs.quiesce();
    assert.equal(vfs.tryWrite(handle, 0, bytes('b'), PLAIN), false);
    assert.equal(await errnoOf(vfs.write(ROOT, ino, handle, 0, bytes('b'))), 'ENOSPC');
  });
});
