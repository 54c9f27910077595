import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_RDWR, RENAME_WHITEOUT, S_IFREG } from '../../../../src/base/posix.ts';
import { Vfs } from '../../../../src/client/vfs/vfs.ts';
import type { CacheInvalidation } from '../../../../src/ports/file-system.ts';
import { bytes, Cluster, ROOT, text } from '../../../support/mount/vfs-fixture.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

describe('the VFS of a client whose key has a path and an owner', () => {
  it('takes inode 1 for that directory in every operation, and gives all files to the owner', async () => {
    const cluster = new Cluster();
    const other = cluster.mount();
    const root = (await other.vfs.mkdir(ROOT, ROOT_INO, bytes('top'), 0o777)).ino as Ino;
    const { blocks, timers } = other;
    const meta = Object.assign(cluster.meta.client(), { root });
    const vfs = new Vfs(
      { meta, blocks, timers, logger: new RecordingLogger() },
      { owner: { uid: 7, gid: 8 } },
    );
    const invalidations: CacheInvalidation[] = [];
    vfs.onInvalidate((list) => invalidations.push(...list));

    const file = (await vfs.create(ROOT, ROOT_INO, bytes('a'), 0o644, O_RDWR)).attr.ino as Ino;
    await vfs.link(ROOT, file, ROOT_INO, bytes('b'));
    await vfs.mknod(ROOT, ROOT_INO, bytes('c'), S_IFREG, 0);
    await vfs.symlink(ROOT, ROOT_INO, bytes('d'), bytes('a'));
    await vfs.mkdir(ROOT, ROOT_INO, bytes('e'), 0o755);
    await vfs.rmdir(ROOT, ROOT_INO, bytes('e'));
    await vfs.unlink(ROOT, ROOT_INO, bytes('a'));
    await vfs.rename(ROOT, ROOT_INO, bytes('b'), ROOT_INO, bytes('f'), RENAME_WHITEOUT);
    const unnamed = await vfs.tmpfile(ROOT, ROOT_INO, 0o644, O_RDWR);
    await vfs.linkOver(ROOT, unnamed.attr.ino as Ino, ROOT_INO, bytes('c'));
    await vfs.setattr(ROOT, ROOT_INO, { mode: 0o711 });
    await vfs.setxattr(ROOT, ROOT_INO, bytes('user.a'), bytes('1'), { flags: 0 });
    await assert.rejects(vfs.setattr(ROOT, file, { uid: 0 }), { code: 'EPERM' });

    const handle = await vfs.opendir(ROOT, ROOT_INO);
    const entries = await vfs.readdir(ROOT, ROOT_INO, handle, 0, 100, true);
    await vfs.releasedir(ROOT_INO, handle);
    const named = entries.filter(({ name }) => !text(name).startsWith('.'));
    assert.deepEqual(
      named.map(({ name, attr }) => `${text(name)} ${attr?.uid}:${attr?.gid}`),
      ['b 7:8', 'c 7:8', 'd 7:8', 'f 7:8'],
    );
    assert.equal((await vfs.lookup(ROOT, ROOT_INO, bytes('f'))).ino, file);
    assert.equal((await vfs.getattr(ROOT, ROOT_INO)).mode & 0o777, 0o711);
    assert.equal(text(await vfs.getxattr(ROOT, ROOT_INO, bytes('user.a'))), '1');
    assert.deepEqual((await vfs.listxattr(ROOT, ROOT_INO)).map(text), ['user.a']);
    await vfs.removexattr(ROOT, ROOT_INO, bytes('user.a'));
    const { size, hasXattrs } = await other.meta.getattr(ROOT_INO);
    assert.deepEqual([size, Boolean(hasXattrs)], [1, false]);

    await other.vfs.mkdir(ROOT, root, bytes('g'), 0o755);
    assert.deepEqual(
      invalidations.map(({ ino }) => ino),
      [ROOT_INO],
    );
  });
});
