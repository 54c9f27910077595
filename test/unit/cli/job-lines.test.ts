import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { jobLines } from '../../../src/admin/health/job-lines.ts';
import type { JobStatus } from '../../../src/gen/ringfs/v1/block.ts';

const HOUR_MS = 3_600_000;
const node = (id: string, job: Partial<JobStatus>): Parameters<typeof jobLines>[0][number] => ({
  id,
  ring: { jobs: [{ name: 'scrub', doneBytes: 1, totalBytes: 4, slowed: false, ...job }] },
});

describe('the lines of status about long jobs', () => {
  it('tell the progress, the estimated end, and whether a job gives way', () => {
    const lines = jobLines([
      { id: 'meta', ring: null },
      node('s1', { remainingMs: 80 * HOUR_MS }),
      node('s2', { name: 'repair', remainingMs: 5 * HOUR_MS, slowed: true }),
      node('s3', { name: 'compaction', doneBytes: 0, totalBytes: 0 }),
    ]);
    assert.deepEqual(lines, [
      's2 sends missing copies: 25 % done, about 5 hours left, slowed for clients',
      's1 scrubs its blocks: 25 % done, about 3 days left',
      's3 frees the space of deleted blocks: 0 % done',
    ]);
  });

  it('include the jobs of the leader', () => {
    const job = { doneBytes: 1, totalBytes: 2, remainingMs: 3 * HOUR_MS, slowed: false };
    const jobs = [
      { ...job, name: 'gc' },
      { ...job, name: 'removal', node: 'b4' },
    ];
    assert.deepEqual(jobLines([{ id: 's1', ring: null, jobs }]), [
      's1 collects garbage: 50 % done, about 3 hours left',
      's1 checks the blocks for the removal of b4: 50 % done, about 3 hours left',
    ]);
  });

  it('are one for a job of many nodes', () => {
    const nodes = Array.from({ length: 100 }, (_, n) => node(`s${n}`, { remainingMs: n * 60_000 }));
    assert.deepEqual(jobLines(nodes), [
      's99 scrubs its blocks: 25 % done, about 99 minutes left; 99 more nodes do the same',
    ]);
  });
});
