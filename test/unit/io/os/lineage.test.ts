import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { it } from 'node:test';
import { lineageOf } from '../../../../src/io/os/thread-status.ts';

it('the lineage of a thread begins with its process and the parent of that', () => {
  const threads = readdirSync('/proc/self/task').map(Number);
  for (const thread of [threads[0]!, threads[1]!]) {
    assert.deepEqual(lineageOf(thread).slice(0, 2), [process.pid, process.ppid]);
  }
  assert.deepEqual([lineageOf(0), lineageOf(2 ** 23)], [[], []]);
});
