import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { it } from 'node:test';
import { ACCESS, DELEGATION, FILES } from '../../../src/core/coherence/protocol.ts';
import { IGNORED } from '../../../src/core/coherence/table.ts';

it('the page on coherence has the states and transitions of the code', () => {
  const page = readFileSync(new URL('../../../../docs/internals/coherence.md', import.meta.url), 'utf8');
  const rows = [...page.matchAll(/^\| (\w+) +\|[^|]+\| (.*→.*?) +\|$/gm)].map((row) => row.slice(1));
  const expected = Object.entries({ ...DELEGATION, ...ACCESS, ...FILES }).map(([state, rules]) => {
    const changes = Object.entries(rules).filter(([, rule]) => rule !== IGNORED && rule[0] !== state);
    return [state, changes.map(([event, [next]]) => `\`${event}\` → ${next}`).join(', ')];
  });
  assert.deepEqual(rows, expected);
});
