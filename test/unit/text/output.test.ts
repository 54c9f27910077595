import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { plainTable, table } from '../../../src/text/output.ts';

const HEAD = ['number', 'name', ''];
/** Its characters take two columns each, one column and none. */
const WIDE = '漢😀e\u0301';
const ROWS = [
  [1, WIDE, ''],
  [20, 'a\nb'],
];

describe('a table', () => {
  it('has columns as wide as a terminal shows them, and one line for each row', () => {
    assert.deepEqual(table(HEAD, ROWS), [
      '┌────────┬───────┬──┐',
      '│ number │ name  │  │',
      '├────────┼───────┼──┤',
      `│ 1      │ ${WIDE} │  │`,
      '├────────┼───────┼──┤',
      '│ 20     │ a?b   │  │',
      '└────────┴───────┴──┘',
    ]);
    assert.deepEqual(plainTable(HEAD, ROWS), ['number  name    ', `1       ${WIDE}   `, '20      a?b     ']);
  });

  it('without rows has its head', () => {
    assert.deepEqual(table(['a'], []), ['┌───┐', '│ a │', '└───┘']);
  });

  it('can have more rows than a call has arguments', () => {
    const rows = Array.from({ length: 200_000 }, (_, at) => [at]);
    assert.equal(table(['a'], rows).at(-2), '│ 199999 │');
  });
});
