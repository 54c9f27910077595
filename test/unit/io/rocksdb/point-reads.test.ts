import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LOOP_READS_MAX, PointReads } from '../../../../src/io/rocksdb/point-reads.ts';

/** A store whose rows all miss the cache. A read tells which thread has done it. */
function rig(readMs: number) {
  const disk = { readMs, nowMs: 0, fails: false };
  const read = (thread: string) => {
    disk.nowMs += disk.readMs;
    if (disk.fails) throw new Error(thread);
    return thread;
  };
  const source = { getBinary: async () => read('pool'), getBinarySync: () => read('loop') };
  const reads = new PointReads(source, () => disk.nowMs);
  const countOnLoop = async (count: number) => {
    let onLoop = 0;
    for (let n = 0; n < count; n++) if ((await reads.get(Uint8Array.of(1))) === 'loop') onLoop++;
    return onLoop;
  };
  return { disk, countOnLoop };
}

describe('reads of single rows', () => {
  it('stay on the event loop while they are quick, and leave it at intervals', async () => {
    assert.equal(await rig(0.02).countOnLoop(10 * (LOOP_READS_MAX + 1)), 10 * LOOP_READS_MAX);
  });

  for (const readMs of [0.5, 10, 500]) {
    it(`take a twentieth of its time with a disk of ${readMs} ms, and return afterwards`, async () => {
      const { disk, countOnLoop } = rig(readMs);
      assert.equal(await countOnLoop(1000), 50);
      disk.readMs = 0.02;
      disk.nowMs += 20 * readMs;
      assert.equal(await countOnLoop(100), 99);
    });
  }

  it('leave a failing disk to the thread pool', async () => {
    const { disk, countOnLoop } = rig(0.02);
    await countOnLoop(2);
    disk.fails = true;
    for (const message of ['loop', 'pool', 'pool']) await assert.rejects(countOnLoop(1), { message });
  });
});
