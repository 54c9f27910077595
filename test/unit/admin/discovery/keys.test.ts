import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { keyFileFor } from '../../../../src/admin/discovery/keys.ts';
import { saveCluster, type UpFlags, upOptions } from '../../../../src/daemon/local-cluster/up-options.ts';
import { ownKeyFile } from '../../../../src/io/os/own-clusters.ts';
import { flagsOf } from '../../../support/cli/command-line.ts';

describe('the key in ./.ringfs', () => {
  const start = process.cwd();
  const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-keys-'));
  const key = ownKeyFile(path.join(folder, '.ringfs'));
  before(() => {
    process.chdir(folder);
    saveCluster(upOptions(flagsOf<UpFlags>('up', '--base-port', '2001'), () => 'cluster'));
    mkdirSync(path.dirname(key));
    writeFileSync(key, '');
  });
  after(() => {
    process.chdir(start);
    rmSync(folder, { recursive: true });
  });

  it('is taken for the servers of that directory', () => {
    assert.equal(keyFileFor({}, false), key);
    for (const address of ['127.0.0.1:2001', 'localhost:2003']) {
      assert.equal(keyFileFor({}, true, [address]), key);
    }
  });

  it('is taken for other servers only if the user names the directory', () => {
    for (const address of ['127.0.0.1:2004', 'host1:2001']) {
      assert.equal(keyFileFor({}, true, [address]), undefined);
      assert.equal(keyFileFor({ data: '.ringfs' }, true, [address]), key);
    }
  });
});
