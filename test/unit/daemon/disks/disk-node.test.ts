import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, afterEach, describe, it } from 'node:test';
import { useKeys } from '../../../../src/admin/discovery/keys.ts';
import { diskValues } from '../../../../src/daemon/disks/disk-node.ts';
import { gatewayOptionsOf } from '../../../../src/daemon/gateway/gateway-options.ts';
import { serverKeys } from '../../../../src/daemon/server/server-keys.ts';
import { formatClusterKey, SECRET_BYTES } from '../../../../src/io/tls/cluster-key.ts';
import { serverValues } from '../../../support/cli/command-line.ts';

describe('the node of a disk of a server that is a gateway too', () => {
  const root = mkdtempSync(path.join(tmpdir(), 'ringfs-disk-'));
  afterEach(() => void useKeys(undefined, 'server', 's1'));
  after(() => rmSync(root, { recursive: true }));
  const valuesWith = (...args: string[]): ReturnType<typeof diskValues> =>
    diskValues(
      serverValues(['--id=s1', '--roles=meta,block,gateway', '--listen=h1:7400', ...args]),
      { disk: root, at: 0, clusterId: 'c' },
      { format: 1, name: 'abcdef', virtualNodes: 16 },
    );

  it('does not refuse the settings of the gateway', () => {
    const values = valuesWith('--http-listen=127.0.0.1:80', '--s3-listen=127.0.0.1:9000');
    assert.equal(gatewayOptionsOf(values, '1', undefined), undefined);
  });

  it('uses the key if --insecure is meant for the gateway', () => {
    const key = path.join(root, 'cluster.key');
    writeFileSync(key, formatClusterKey(new Uint8Array(SECRET_BYTES).fill(7)), { mode: 0o600 });
    assert.notEqual(serverKeys(valuesWith('--insecure', `--key=${key}`), 's1-abcdef'), undefined);
  });

  it('needs no key if the server has none', () => {
    assert.equal(serverKeys(valuesWith('--insecure'), 's1-abcdef'), undefined);
  });
});
