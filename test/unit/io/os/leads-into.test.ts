import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { leadsInto } from '../../../../src/io/os/leads-into.ts';

it('a path leads into a directory as the kernel would look it up', (t) => {
  const root = realpathSync(mkdtempSync(path.join(tmpdir(), 'leads-')));
  t.after(() => rmSync(root, { recursive: true }));
  for (const folder of ['mount', 'mount2', 'other/deep']) mkdirSync(`${root}/${folder}`, { recursive: true });
  const links = {
    absolute: `${root}/mount/home`,
    'other/relative': '../mount',
    chain: 'other/relative',
    deep: 'other/deep',
    loop: 'loop',
    'mount/out': `${root}/other`,
  };
  for (const [name, target] of Object.entries(links)) symlinkSync(target, `${root}/${name}`);
  const inside = [
    'mount',
    'mount/no/such',
    'absolute/key',
    'chain/key',
    'deep/../relative',
    'mount/out/key',
    './/mount/',
  ];
  const outside = ['', 'mount2/key', 'deep/key', 'deep/../mount', 'loop/key', 'missing/key'];
  const found = [...inside, ...outside].filter((each) => leadsInto(`${root}/${each}`, [`${root}/mount`]));
  assert.deepEqual(found, inside);
  assert.ok(leadsInto(path.relative('.', `${root}/chain`), [`${root}/mount`]));
});
