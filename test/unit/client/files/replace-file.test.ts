import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { SMALL_FILE_BYTES_MAX } from '../../../../src/client/files/limits.ts';
import { replaceFile } from '../../../../src/client/files/replace-file.ts';
import { bytes, Cluster, ROOT } from '../../../support/mount/vfs-fixture.ts';

describe('replaceFile', () => {
  for (const size of [1, SMALL_FILE_BYTES_MAX + 1]) {
    it(`stores ${size} bytes if the old file is deleted during each of the first checks`, async () => {
      const { meta, vfs } = new Cluster().mount();
      const tree = { meta, files: vfs };
      const entry = { parent: ROOT_INO, name: bytes('file') };
      const { attr: old } = await replaceFile(tree, entry, undefined, { content: [], caller: ROOT.caller });
      let checks = 0;
      const check = (): void => {
        if (++checks <= 2) throw new FsError('ESTALE', 'deleted');
      };
      const content = [new Uint8Array(size)];
      const { attr } = await replaceFile(tree, entry, old, { content, caller: ROOT.caller, check });
      assert.deepEqual([attr.size, checks], [size, 3]);
    });
  }

  it('forgets the new file even if its close fails', async (t) => {
    const { meta, vfs } = new Cluster().mount();
    for (const method of ['fsync', 'flush'] as const) {
      t.mock.method(vfs, method, () => Promise.reject(new FsError('EIO')));
    }
    const forget = t.mock.method(vfs, 'forget');
    const entry = { parent: ROOT_INO, name: bytes('file') };
    const replacing = replaceFile({ meta, files: vfs }, entry, undefined, {
      content: [new Uint8Array(SMALL_FILE_BYTES_MAX + 1)],
      caller: ROOT.caller,
    });
    await assert.rejects(replacing, { code: 'EIO' });
    assert.deepEqual(
      forget.mock.calls.map((call) => call.arguments[1]),
      [1],
    );
  });
});
