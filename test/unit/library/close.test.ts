import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../src/base/errno.ts';
import { RingFs } from '../../../src/library/index.ts';
import type { TreeClient } from '../../../src/library/tree-client.ts';
import { Cluster, errnoOf, readPath, SMALL, text } from '../../support/mount/vfs-fixture.ts';

const CONTENT = 'x'.repeat(100);

/** A connection with an open file that has unflushed data. */
async function writing(putError?: FsError) {
  const cluster = new Cluster();
  const { meta, vfs, blocks } = cluster.mount(SMALL);
  const ended: string[] = [];
  const close = (): Promise<unknown> => vfs.close().then(() => ended.push('client'));
  const client = {
    meta: Object.assign(meta, { packerFor: () => undefined }),
    tree: meta,
    files: vfs,
    close,
    identityOf: () => undefined,
    treeOf: () => ({ meta, files: vfs }),
  } as unknown as TreeClient;
  const files = new RingFs(client, { uid: 0, gid: 0 }, () => ended.push('process'));
  await files.write('/dir/file', '', { parents: true });
  const file = await (await files.below('/dir')).open('file', { write: true });
  if (putError !== undefined) blocks.hooks.beforePut = () => Promise.reject(putError);
  await file.write(0, Buffer.from(CONTENT));
  return { cluster, vfs, files, file, ended };
}

describe('closing a connection', () => {
  it('stores the data of open files', async () => {
    const { cluster, files } = await writing();
    await files.close();
    assert.equal(text(await readPath(cluster.mount().vfs, '/dir/file')), CONTENT);
  });

  it('throws if that data cannot be stored, and closes all the same', async () => {
    const { files, ended } = await writing(new FsError('ENOSPC'));
    assert.equal(await errnoOf(files.close()), 'ENOSPC');
    assert.deepEqual(ended, ['client', 'process']);
  });

  it('throws if that data was dropped in the background', async () => {
    const { vfs, files } = await writing(new FsError('EACCES'));
    await vfs.quiesce();
    assert.equal(vfs.lossCounts.files, 1);
    assert.equal(await errnoOf(files.close()), 'EACCES');
  });

  it('does not repeat the error of a file that was closed', async () => {
    const { files, file } = await writing(new FsError('ENOSPC'));
    assert.equal(await errnoOf(file.close()), 'ENOSPC');
    await files.close();
  });
});
