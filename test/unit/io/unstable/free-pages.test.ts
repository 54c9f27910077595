import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { MIB } from '../../../../src/base/limits.ts';
import { FreePages } from '../../../../src/io/unstable/free-pages.ts';

const UNUSED_LOOKS = 8;

function rig() {
  const memory = { usedMib: 80, freeMib: 0, trims: 0 };
  const pages = new FreePages({
    otherBytes: () => (memory.usedMib + memory.freeMib) * MIB,
    trim: () => void Object.assign(memory, { freeMib: 0, trims: memory.trims + 1 }),
  });
  const look = (times = 1): void => {
    for (let i = 0; i < times; i++) pages.look(UNUSED_LOOKS);
  };
  look();
  return { memory, look };
}

describe('free pages of the allocator', () => {
  it('go back to the system once after each burst', () => {
    const { memory, look } = rig();
    for (let burst = 0; burst < 3; burst++) {
      memory.freeMib = 100;
      look(UNUSED_LOOKS - 1);
      assert.deepEqual([memory.freeMib, memory.trims], [100, burst]);
      look(1000);
      assert.deepEqual([memory.freeMib, memory.trims], [0, burst + 1]);
    }
  });

  it('stay while a stream uses them again and again', () => {
    const { memory, look } = rig();
    for (let round = 0; round < 100; round++) {
      memory.freeMib = 100;
      look(UNUSED_LOOKS - 1);
      memory.freeMib = 0;
      look();
    }
    assert.equal(memory.trims, 0);
  });

  it('are not looked for again and again in memory that is in use', () => {
    const { memory, look } = rig();
    memory.usedMib = 300;
    look(1000);
    assert.equal(memory.trims, 1);
  });

  it('are noticed after the memory in use has shrunk', () => {
    const { memory, look } = rig();
    memory.usedMib = 10;
    look();
    memory.freeMib = 50;
    look(UNUSED_LOOKS);
    assert.equal(memory.freeMib, 0);
  });
});
