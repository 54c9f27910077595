import assert from 'node:assert/strict';
import { createReadStream } from 'node:fs';
import { Readable } from 'node:stream';
import { describe, it } from 'node:test';
import { Files } from '../../../../src/client/files/files.ts';
import { Cluster } from '../../../support/mount/vfs-fixture.ts';

function newFiles(): Files {
  const { meta, vfs } = new Cluster().mount();
  return new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
}

describe('a write that fails before it reads its content', () => {
  it('closes the stream of a local file', async () => {
    const source = createReadStream(new URL(import.meta.url));
    await assert.rejects(newFiles().write('/missing/file', source), { code: 'ENOENT' });
    assert.ok(source.destroyed);
  });

  it('leaves other streams to the caller', async () => {
    const [files, source] = [newFiles(), Readable.from(['content'])];
    await assert.rejects(files.write('/missing/file', source), { code: 'ENOENT' });
    await files.write('/file', source);
    assert.equal(await files.readText('/file'), 'content');
  });
});
