import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import Table from 'cli-table3';
import { plainTable, table } from '../../../src/text/output.ts';

const HEAD = ['number', 'name', ''];
const STYLE = { head: [], border: [] };

/** The widest name comes last, and its characters take two columns each. */
const rowsOf = (count: number) =>
  Array.from({ length: count }, (_, i) => [i, i === count - 1 ? '漢字😀'.repeat(4) : 'x'.repeat(i % 7), '']);

describe('a table', () => {
  for (const count of [0, 1, 49, 50, 51, 170]) {
    it(`of ${count} rows looks as if it were laid out at once`, () => {
      const rows = rowsOf(count);
      const whole = new Table({ head: HEAD, style: STYLE });
      whole.push(...rows);
      assert.equal(table(HEAD, rows).join('\n'), whole.toString());
      const withoutBorders = whole
        .toString()
        .split('\n')
        .filter((line) => line.startsWith('│'))
        .map((line) => line.slice(2, -1).replaceAll('│ ', ' '));
      assert.deepEqual(plainTable(HEAD, rows), withoutBorders);
    });
  }

  it('gives the library only a few rows at once, because its time is quadratic', (t) => {
    const layOut = t.mock.method(Table.prototype, 'toString');
    assert.equal(table(HEAD, rowsOf(500)).length, 2 * 501 + 1);
    assert.equal(plainTable(HEAD, rowsOf(500)).length, 501);
    assert.ok(layOut.mock.calls.every((call) => (call.this as unknown[]).length <= 100));
  });
});
