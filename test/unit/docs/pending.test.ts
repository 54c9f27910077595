import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { it } from 'node:test';
import { IGNORED } from '../../../src/core/coherence/table.ts';
import { PENDING } from '../../../src/core/pending/states.ts';

it('the page on reintegration has the states and transitions of a pending change', () => {
  const page = readFileSync(new URL('../../../../docs/internals/replay.md', import.meta.url), 'utf8');
  const rows = [...page.matchAll(/^\| (\w+) +\|[^|]+\| (.*→.*?) +\|$/gm)].map((row) => row.slice(1));
  const expected = Object.entries(PENDING).map(([state, rules]) => {
    const changes = Object.entries(rules).filter(
      ([, rule]) => rule !== IGNORED && ![state, 'Saved'].includes(rule[0]),
    );
    return [state, changes.map(([event, [next]]) => `\`${event}\` → ${next}`).join(', ')];
  });
  assert.deepEqual(
    rows,
    expected.filter(([, changes]) => changes !== ''),
  );
});
