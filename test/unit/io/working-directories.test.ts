import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmdirSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { workingDirectories } from '../../../src/io/os/working-directories.ts';

it('finds the working directory of another process, until that ends', async (t) => {
  const cwd = mkdtempSync(path.join(tmpdir(), 'ringfs-cwd-'));
  t.after(() => rmdirSync(cwd));
  const child = spawn('cat', { cwd });
  await once(child, 'spawn');
  const found = await workingDirectories(path.basename(cwd));
  child.stdin.end();
  await once(child, 'exit');
  assert.deepEqual([found, await workingDirectories(path.basename(cwd))], [[statSync(cwd).ino], []]);
});
