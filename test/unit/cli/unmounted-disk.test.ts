import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { it } from 'node:test';
import { unmountedDiskOf } from '../../../src/cli/commands/backup/unmounted-disk.ts';

it('a place of backups below a mount point without its disk is noticed', (t) => {
  const root = realpathSync(mkdtempSync(`${tmpdir()}/ringfs-disk-`));
  t.after(() => rmSync(root, { recursive: true }));
  const usb = `${root}/usb`;
  mkdirSync(usb);
  symlinkSync('usb', `${root}/link`);
  assert.deepEqual(
    [usb, `${usb}/new`, `${root}/link/new`, `${usb}2/new`, '/proc/new'].map((folder) =>
      unmountedDiskOf(folder, ['/', '/proc', `${usb}/`]),
    ),
    [usb, usb, usb, undefined, undefined],
  );
});
