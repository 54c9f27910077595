import assert from 'node:assert/strict';
import { it } from 'node:test';
import { runsOf } from '../../../src/base/runs.ts';

it('joins ranges that overlap or are close, in any order', () => {
  const ranges = [
    [30, 5],
    [0, 10],
    [2, 3],
    [12, 4],
  ] as const;
  const runs = (gapMax: number): number[][] =>
    runsOf(ranges, ([offset, length]) => ({ offset, length }), gapMax).map((run) => [
      run.offset,
      run.length,
      run.items.length,
    ]);
  assert.deepEqual(runs(1), [
    [0, 10, 2],
    [12, 4, 1],
    [30, 5, 1],
  ]);
  assert.deepEqual(runs(2), [
    [0, 16, 3],
    [30, 5, 1],
  ]);
});
