import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { MIB } from '../../../../src/base/limits.ts';
import { HeapGrowth } from '../../../../src/io/unstable/heap-growth.ts';

function rig() {
  const percents: number[] = [];
  const shrinking: boolean[] = [];
  let collections = 0;
  const growth = new HeapGrowth({
    setGrowthPercent: (percent) => void percents.push(percent),
    collect: () => void collections++,
    setShrinking: (isShrinking) => void shrinking.push(isShrinking),
  });
  growth.user = 'client';
  const look = (bufferMib = 0, utilization = 1, times = 1, heapMib = 20): void => {
    for (let i = 0; i < times; i++) {
      growth.look({
        heapBytes: heapMib * MIB,
        bufferBytes: bufferMib * MIB,
        utilization,
      });
    }
  };
  return { percents, shrinking, collections: () => collections, look };
}

describe('growth of the heap', () => {
  it('allows about the same bytes of garbage with a small and a large cache', () => {
    const { percents, look } = rig();
    for (const bufferMib of [0, 1, 108, 108, 236, 10_000]) look(bufferMib);
    assert.deepEqual(percents, [300, 100, 50, 25]);
  });

  it('collects the objects of a burst that made no buffers', () => {
    const { collections, look } = rig();
    look(10, 0, 1000);
    look(10, 1, 1000, 100);
    look(10, 0, 1000, 100);
    assert.equal(collections(), 1);
  });

  it('does not stop for a heap that grows slowly, or is large', () => {
    const { collections, look } = rig();
    for (let heapMib = 20; heapMib < 200; heapMib++) look(10, 0.05, 10, heapMib);
    look(100, 1, 1000, 1000);
    look(100, 0, 1000, 1000);
    assert.equal(collections(), 0);
  });

  it('is idle in spite of short periodic work, and not under a light load', () => {
    const { collections, look } = rig();
    look(10, 0, 1000);
    look(100, 1, 10);
    look(100, 0.15, 1000);
    assert.equal(collections(), 0);
    for (let period = 0; period < 5; period++) {
      look(100, 0.03, 39);
      look(100, 0.7);
    }
    assert.equal(collections(), 1);
  });

  it('collects once when the process is idle after a burst', () => {
    const { collections, look } = rig();
    look(10, 0, 1000);
    look(100, 1, 1000);
    assert.equal(collections(), 0);
    look(100, 0, 1000);
    assert.equal(collections(), 1);
  });

  it('asks for a shrink for a while, once after each burst', () => {
    const { shrinking, look } = rig();
    look(100, 1, 1000);
    look(100, 0.05, 50);
    assert.deepEqual(shrinking, []);
    look(100, 0.05, 50);
    assert.deepEqual(shrinking, [true]);
    look(100, 0.05, 10_000);
    assert.deepEqual(shrinking, [true, false]);
    look(100, 1, 10);
    look(100, 0.05, 10_000);
    assert.deepEqual(shrinking, [true, false, true, false]);
  });

  it('shrinks beside the chores of a leader, and not under a load', () => {
    const { shrinking, collections, look } = rig();
    look(10, 1, 10);
    look(100, 0.3, 1000);
    assert.deepEqual(shrinking, []);
    for (let period = 0; period < 100; period++) {
      look(100, 0.12, 9);
      look(100, 0.7);
    }
    assert.deepEqual(shrinking, [true, false]);
    assert.equal(collections(), 0);
  });

  it('ends a shrink when a burst begins, and begins none with a large heap', () => {
    const { shrinking, look } = rig();
    look(100, 0.05, 70);
    look(100, 1, 2);
    assert.deepEqual(shrinking, [true, false]);
    look(100, 1, 1000, 1000);
    look(100, 0, 1000, 1000);
    assert.deepEqual(shrinking, [true, false]);
  });
});
