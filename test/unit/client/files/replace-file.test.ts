import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { SMALL_FILE_BYTES_MAX } from '../../../../src/client/files/limits.ts';
import { replaceFile } from '../../../../src/client/files/replace-file.ts';
import { bytes, Cluster, ROOT } from '../../../support/mount/vfs-fixture.ts';

describe('replaceFile', () => {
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
