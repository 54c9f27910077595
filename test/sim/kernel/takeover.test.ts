import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { KernelCache } from '../../../src/client/vfs/kernel-cache.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { AttributesSimulation } from './attributes-simulation.ts';
import { FILE } from './inode-kernel.ts';

const SEEDS = Number(process.env['MODEL_RUNS'] ?? 30);
const SEEDS_MAX = 400;

/** Each is planted in the successor. */
const MISTAKES: Readonly<Record<string, (simulation: AttributesSimulation) => void>> = {
  'an inherited inode gets no notice': (simulation) => {
    simulation.references = new KernelCache(() => 0);
  },
  'an inherited inode counts as new': ({ caches }) => {
    caches.attributes.adopt = () => false;
  },
  'the pages of inherited files stay': ({ caches }) => {
    Object.assign(caches.inherited!, { files: [] });
  },
  'a successor begins with a notice': ({ caches }) => {
    caches.notices.dropAttributes(FILE);
  },
};

describe('attributes and pages in the kernel, when the worker is killed', () => {
  it('are current after a path walk and under a lock', async () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const simulation = new AttributesSimulation(seed, () => {});
      await simulation.run();
      assert.deepEqual(simulation.violations, [], `seed ${seed}`);
    }
  });

  for (const [name, plant] of Object.entries(MISTAKES)) {
    it(`are found to be old if ${name}`, async (t) => {
      await searchSeed(t, SEEDS_MAX, async (seed) => {
        const simulation = new AttributesSimulation(seed, plant);
        await simulation.run();
        return simulation.violations.length > 0;
      });
    });
  }
});
