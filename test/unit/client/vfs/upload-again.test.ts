import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { O_APPEND, O_RDWR } from '../../../../src/base/posix.ts';
import {
  bytes,
  Cluster,
  createFile,
  ROOT,
  readPath,
  SMALL,
  text,
} from '../../../support/mount/vfs-fixture.ts';
import { collectGarbage } from '../../../support/namespace/collect-garbage.ts';

const CONTENT = 'x'.repeat(128) + 'y'.repeat(128);

describe('blocks whose upload may have been deleted', () => {
  for (const flags of [O_RDWR, O_RDWR | O_APPEND]) {
    it(`are uploaded again before the commit is repeated, with flags ${flags}`, async () => {
      const cluster = new Cluster();
      const { vfs, meta, blocks } = cluster.mount(SMALL);
      const { ino, handle } = await createFile(vfs, 'f', flags);
      let late = 2;
      cluster.meta.hooks.beforeCommit = () => {
        if (late-- > 0) collectGarbage(cluster.meta.machine);
      };
      await vfs.write(ROOT, ino, handle, 0, bytes(CONTENT));
      await vfs.fsync(ROOT, ino, handle, false);
      assert.ok(meta.commits.length >= 4, `${meta.commits.length} commits`);
      assert.ok(blocks.puts.length >= 3 * 4, `${blocks.puts.length} puts`);
      assert.equal(text(await readPath(cluster.mount().vfs, 'f')), CONTENT);
    });
  }

  it('cause an error after several attempts, and the data is kept', async () => {
    const cluster = new Cluster();
    const { vfs } = cluster.mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    cluster.meta.hooks.beforeCommit = () => collectGarbage(cluster.meta.machine);
    await vfs.write(ROOT, ino, handle, 0, bytes(CONTENT));
    await assert.rejects(vfs.fsync(ROOT, ino, handle, false), { code: 'EAGAIN' });
    assert.equal(vfs.stats().writeBack.failures, 1); // it was logged, and is tried again later
    delete cluster.meta.hooks.beforeCommit;
    await vfs.fsync(ROOT, ino, handle, false);
    assert.equal(text(await readPath(cluster.mount().vfs, 'f')), CONTENT);
  });
});
