import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { MIB } from '../../../../src/base/limits.ts';
import { HeapGrowth } from '../../../../src/io/os/heap-growth.ts';

function rig(): { percents: number[]; collections: () => number; look: (...args: number[]) => void } {
  const percents: number[] = [];
  let collections = 0;
  const growth = new HeapGrowth({
    setGrowthPercent: (percent) => void percents.push(percent),
    collect: () => void collections++,
  });
  growth.user = 'client';
  const look = (bufferMib = 0, utilization = 1, times = 1): void => {
    for (let i = 0; i < times; i++) {
      growth.look({ heapBytes: 20 * MIB, bufferBytes: bufferMib * MIB, utilization });
    }
  };
  return { percents, collections: () => collections, look };
}

describe('growth of the heap', () => {
  it('allows about the same bytes of garbage with a small and a large cache', () => {
    const { percents, look } = rig();
    for (const bufferMib of [0, 1, 108, 108, 236, 10_000]) look(bufferMib);
    assert.deepEqual(percents, [300, 100, 50, 25]);
  });

  it('collects once when the process is idle after a burst', () => {
    const { collections, look } = rig();
    look(10, 0, 1000);
    look(100, 1, 1000);
    assert.equal(collections(), 0);
    look(100, 0, 1000);
    assert.equal(collections(), 1);
  });
});
