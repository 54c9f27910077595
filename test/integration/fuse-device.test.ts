import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';

const MAIN = path.resolve(import.meta.dirname, '../../cli/main.js');

for (const driver of ['devfuse', 'fuse-native']) {
  test(`a user who may not open /dev/fuse is told what to do, with ${driver}`, (t) => {
    const root = mkdtempSync(path.join(tmpdir(), 'ringfs-device-'));
    t.after(() => rmSync(root, { recursive: true }));
    // In a mount namespace, a file without permissions hides the device.
    const script = `
mkdir mnt; touch device; chmod 0 device; mount --bind device /dev/fuse
exec setpriv --bounding-set=-dac_override,-dac_read_search \\
  ${process.execPath} ${MAIN} mount 127.0.0.1:1 mnt -f -o driver=${driver}
`;
    const { status, stderr } = spawnSync('unshare', ['-m', 'sh', '-euc', script], {
      cwd: root,
      encoding: 'utf8',
    });
    assert.match(stderr, /may not open \/dev\/fuse; mount as root, or ask root to run: chmod 666/);
    assert.equal(status, 1);
  });
}
