import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { userStateFolder } from '../../../../src/io/os/state-folder.ts';

it('the state of a user without a usable home goes to a folder that no other user can change', (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-state-'));
  t.after(() => rmSync(folder, { recursive: true }));
  assert.equal(userStateFolder(folder, folder), `${folder}/.local/state/ringfs`);
  const spare = `${folder}/ringfs-${process.geteuid?.()}`;
  assert.equal(userStateFolder('/dev/null', folder), spare);
  chmodSync(spare, 0o777);
  assert.equal(userStateFolder('/dev/null', folder), '/dev/null/.local/state/ringfs');
});
