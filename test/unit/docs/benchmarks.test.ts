import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { it } from 'node:test';
import { documentsOf, loadResults } from '../../bench/report/publish.ts';

it('the documents have the figures of benchmarks.json, as `npm run bench -- --render` writes them', () => {
  for (const [file, text] of documentsOf(loadResults())) assert.equal(readFileSync(file, 'utf8'), text, file);
});
