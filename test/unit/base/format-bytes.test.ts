import assert from 'node:assert/strict';
import { it } from 'node:test';
import { formatBytes } from '../../../src/base/format-bytes.ts';

it('formatBytes has a unit for every size, also for a rate below one byte', () => {
  assert.deepEqual([0, 0.25, 1, 1536].map(formatBytes), ['0 B', '0 B', '1 B', '1.5 KiB']);
});
