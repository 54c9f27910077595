/** The metadata client must know when a program waits for the cluster after a commit. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { bytes, Cluster, createFile, ROOT } from '../../../support/mount/vfs-fixture.ts';

/** Writes data that takes two commits. Returns whether each was marked as `synced`. */
async function marksOf(t: TestContext, call: 'fsync' | 'flush'): Promise<boolean[]> {
  const { vfs, meta } = new Cluster().mount();
  const { ino, handle } = await createFile(vfs, 'f');
  const commit = t.mock.method(meta, 'commit');
  // A write does not share the commit of an append before it.
  for (const append of [true, false]) await vfs.write(ROOT, ino, handle, 0, bytes('data'), { append });
  await (call === 'fsync' ? vfs.fsync(ROOT, ino, handle, false) : vfs.flush(ROOT, ino, handle));
  return commit.mock.calls.map(({ arguments: [, options] }) => options?.synced === true);
}

describe('a commit of written data', () => {
  it('is marked as synced if it is the last one of fsync(2)', async (t) => {
    assert.deepEqual(await marksOf(t, 'fsync'), [false, true]);
  });

  it('is not marked at close(2)', async (t) => {
    assert.deepEqual(await marksOf(t, 'flush'), [false, false]);
  });
});
