import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import { VFS_CLOSE_TIMEOUT_MS } from '../../../../src/client/vfs/limits.ts';
import {
  bytes,
  Cluster,
  createFile,
  errnoOf,
  gate,
  type Mount,
  ROOT,
  readPath,
  SMALL,
  settle,
  text,
} from '../../../support/mount/vfs-fixture.ts';

const CONTENT = 'x'.repeat(40);

/** A mount with an open file whose content needs a block, and is not sent yet. */
async function written(): Promise<Mount & { readonly stored: () => Promise<string> }> {
  const cluster = new Cluster();
  const mount = cluster.mount(SMALL);
  const { ino, handle } = await createFile(mount.vfs, 'f');
  await mount.vfs.write(ROOT, ino, handle, 0, bytes(CONTENT));
  return { ...mount, stored: async () => text(await readPath(cluster.mount(SMALL).vfs, 'f')) };
}

describe('syncfs', () => {
  it('stores the data of open files, and then waits for the changes that were answered ahead', async () => {
    const { vfs, meta, stored } = await written();
    const durable = gate();
    meta.durable = durable.wait;
    let done = false;
    const syncing = vfs.syncfs(ROOT).then(() => {
      done = true;
    });
    await settle();
    assert.deepEqual([await stored(), done], [CONTENT, false]);
    durable.open();
    await syncing;
  });

  it('fails while data does not fit, keeps it, and stores it later', async () => {
    const { vfs, blocks, stored } = await written();
    blocks.hooks.beforePut = () => Promise.reject(new FsError('ENOSPC'));
    assert.equal(await errnoOf(vfs.syncfs(ROOT)), 'ENOSPC');
    delete blocks.hooks.beforePut;
    await vfs.syncfs(ROOT);
    assert.equal(await stored(), CONTENT);
  });

  it('gives up after a time without progress, and keeps the data', async () => {
    const { vfs, blocks, timers, stored } = await written();
    const servers = gate();
    blocks.hooks.beforePut = servers.wait;
    const failure = errnoOf(vfs.syncfs(ROOT));
    await settle();
    timers.advance(VFS_CLOSE_TIMEOUT_MS);
    assert.equal(await failure, 'ETIMEDOUT');
    servers.open();
    await vfs.syncfs(ROOT);
    assert.equal(await stored(), CONTENT);
  });

  it('reports dropped data once, and counts it for good', async () => {
    const { vfs, blocks } = await written();
    blocks.hooks.beforePut = () => Promise.reject(new FsError('EINVAL'));
    assert.equal(await errnoOf(vfs.syncfs(ROOT)), 'EIO');
    await vfs.syncfs(ROOT);
    assert.deepEqual(vfs.lossCounts, { changes: 0, files: 1 });
  });

  it('does not store a file without a name', async () => {
    const { vfs, blocks } = new Cluster().mount(SMALL);
    const { attr, handle } = await vfs.tmpfile(ROOT, ROOT_INO, 0o600, O_RDWR);
    await vfs.write(ROOT, attr.ino as Ino, handle, 0, bytes(CONTENT));
    blocks.hooks.beforePut = () => Promise.reject(new FsError('ENOSPC'));
    assert.equal(await errnoOf(vfs.syncfs(ROOT)), undefined);
  });
});
