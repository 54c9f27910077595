import assert from 'node:assert/strict';
import { it } from 'node:test';
import { firstRetentionSeconds } from '../../../../src/daemon/server/meta-role.ts';

it('a new cluster keeps a day of history, unless its grace period is shortened', () => {
  const graces = [undefined, 120_000, 14 * 86_400_000, 119_000, 2_000];
  const kept = graces.map((gcGraceMs) => firstRetentionSeconds({ gcGraceMs }));
  assert.deepEqual(kept, [86_400, 86_400, 86_400, undefined, undefined]);
});
