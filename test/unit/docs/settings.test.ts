import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { Command } from 'commander';
import { SERVER_SETTINGS } from '../../../src/daemon/server/server-settings.ts';
import { addSettings } from '../../../src/text/settings.ts';

const text = readFileSync(
  path.resolve(import.meta.dirname, '../../../../docs/reference/settings.md'),
  'utf8',
);

it('docs/reference/settings.md has one row for each setting of a server', () => {
  const firstCells = text.match(/^\| `--[^|]*/gm) ?? [];
  const listed = firstCells.flatMap((cell) => cell.match(/--[\w-]+/g) ?? []);
  const flags = addSettings(new Command(), SERVER_SETTINGS).options.map(({ long }) => long);
  assert.deepEqual(listed.sort(), flags.sort());
});
