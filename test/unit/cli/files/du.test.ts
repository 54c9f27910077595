import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { usages } from '../../../../src/cli/commands/files/du.ts';
import { Files } from '../../../../src/client/files/files.ts';
import { Cluster, text } from '../../../support/mount/vfs-fixture.ts';

describe('ringfs du', () => {
  it('adds up directories, and counts a file with two names once', async () => {
    const { meta, vfs } = new Cluster().mount();
    const files = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
    await files.write('/a/b/one', 'x'.repeat(100), { parents: true });
    await files.write('/a/two', 'x'.repeat(10));
    await files.link('/a/two', '/a/b/again');
    const root = { path: new Uint8Array(0), info: await files.stat('/') };
    const found: Record<string, number[]> = {};
    for await (const usage of usages(
      root,
      files.walk('/', { directoriesAhead: 2 }),
      ({ size }) => size,
      false,
    )) {
      found[text(usage.path)] = [usage.bytes, usage.files, usage.directories];
    }
    assert.deepEqual(found, { '/a/b': [110, 2, 1], '/a': [110, 3, 2], '': [110, 3, 3] });
  });
});
