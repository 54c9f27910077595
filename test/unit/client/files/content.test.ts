import assert from 'node:assert/strict';
import { createReadStream, readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { describe, it } from 'node:test';
import { Files } from '../../../../src/client/files/files.ts';
import { Cluster } from '../../../support/mount/vfs-fixture.ts';

function newFiles(): Files {
  const { meta, vfs } = new Cluster().mount();
  return new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
}

describe('a write that fails before it reads its content', () => {
  it('leaves the stream of a local file for another try', async () => {
    const local = new URL(import.meta.url);
    const [files, source] = [newFiles(), createReadStream(local)];
    await assert.rejects(files.write('/missing/file', source), { code: 'ENOENT' });
    await files.write('/missing/file', source, { parents: true });
    assert.equal(await files.readText('/missing/file'), readFileSync(local, 'utf8'));
  });

  it('leaves other streams to the caller', async () => {
    const [files, source] = [newFiles(), Readable.from(['content'])];
    await assert.rejects(files.write('/missing/file', source), { code: 'ENOENT' });
    await files.write('/file', source);
    assert.equal(await files.readText('/file'), 'content');
  });
});
