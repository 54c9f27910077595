import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BATCH_DELAY_MS } from '../../../src/client/limits.ts';
import {
  BATCH_BURST_MAX,
  BATCH_INTERVAL_MS,
  FAST_STREAM_CHANGES_MIN,
  FAST_STREAM_PAUSE_MS,
} from '../../../src/client/meta/write-behind/log/batch-pace.ts';
import { ColdTree } from '../../support/meta/cold-tree.ts';
import { mkfile } from '../../support/namespace/namespace-ops.ts';

/** A client makes a file every `gapMs`. Returns the batches, and the longest wait for one. */
async function stream(files: number, gapMs: number) {
  const { cluster, writer, top } = await ColdTree.of([], 1);
  const { timers } = cluster;
  const before = writer.stats().batches;
  const sentMs: number[] = [];
  const madeMs: number[] = [];
  const wait = async (ms: number) => {
    for (let left = ms; left > 0; left--) {
      await timers.advance(1);
      if (writer.stats().batches > before + sentMs.length) sentMs.push(timers.nowMs());
    }
  };
  for (let file = 0; file < files; file++) {
    await timers.resolve(writer.commit([mkfile(top, `new${file}`)]));
    madeMs.push(timers.nowMs());
    await wait(gapMs);
  }
  await wait(BATCH_DELAY_MS);
  const waitsMs = madeMs.map((made) => sentMs.find((sent) => sent > made)! - made);
  return { batches: sentMs.length, waitsMs };
}

describe('pending changes', () => {
  it('leave at once if they are few', async () => {
    const { waitsMs } = await stream(BATCH_BURST_MAX, 10);
    assert.deepEqual(waitsMs, Array(BATCH_BURST_MAX).fill(1));
  });

  it('of a fast stream share batches, and leave when it pauses', async () => {
    const { batches, waitsMs } = await stream(450, 2);
    assert.equal(waitsMs[0], 1);
    assert.ok(batches <= BATCH_BURST_MAX + Math.ceil(900 / BATCH_DELAY_MS), `${batches} batches`);
    assert.ok(Math.max(...waitsMs) <= BATCH_DELAY_MS + 1);
    assert.equal(waitsMs.at(-1), FAST_STREAM_PAUSE_MS);
  });

  it('of a slow stream share batches too', async () => {
    const files = 10 * FAST_STREAM_CHANGES_MIN;
    const gapMs = FAST_STREAM_PAUSE_MS + 5;
    const { batches, waitsMs } = await stream(files, gapMs);
    assert.ok(batches <= BATCH_BURST_MAX + (files * gapMs) / BATCH_INTERVAL_MS + 1, `${batches} batches`);
    assert.ok(Math.max(...waitsMs) <= BATCH_INTERVAL_MS);
  });
});
