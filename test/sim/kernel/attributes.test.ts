import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { searchSeed } from '../harness/seed-search.ts';
import { AttributesSimulation } from './attributes-simulation.ts';

const SEEDS = Number(process.env['MODEL_RUNS'] ?? 60);
/** A planted mistake must be found within this many seeds. */
const SEEDS_MAX = 400;

const MISTAKES: Readonly<Record<string, (simulation: AttributesSimulation) => void>> = {
  'each recall sends a notice': ({ caches: { attributes, notices } }) => {
    const recalled = attributes.recalled.bind(attributes);
    attributes.recalled = (ino, dropsPages) => {
      recalled(ino, dropsPages);
      notices.dropAttributes(ino);
    };
  },
  'a reply without a lease has a validity': ({ fileSystem }) => {
    fileSystem.isWatched = () => true;
  },
  'a LOOKUP waits for no older reply': ({ caches }) => {
    caches.attributes.beforeLookup = () => undefined;
  },
  'a lock waits for no withheld notice': ({ caches }) => {
    caches.attributes.beforeLock = async () => {};
  },
  'a reply counts as applied when it is sent': ({ kernel }) => {
    kernel.progress = () => undefined;
  },
  'changes of this mount overtake no reply': ({ caches }) => {
    caches.attributes.changes = () => {};
  },
  'a read fills no page': ({ caches }) => {
    caches.attributes.filled = () => {};
  },
  'a reply has a larger size than the cached page': ({ caches }) => {
    caches.attributes.withinPages = (attr) => attr;
  },
  'a larger size waits for no thread with a smaller one': ({ caches }) => {
    caches.sizes.admits = () => true;
  },
  'a thread that waits for a page counts as done': ({ kernel }) => {
    const progress = kernel.progress.bind(kernel);
    kernel.progress = (thread) => progress(thread);
  },
  'a READ may end before a size that was told meanwhile': ({ caches }) => {
    const reading = caches.sizes.reading.bind(caches.sizes);
    caches.sizes.reading = (...read) =>
      Object.defineProperty(reading(...read), 'toldSize', { get: () => 0, set: () => {} });
  },
  'a lock does not tell the new size': ({ caches }) => {
    caches.grown.locked = async () => {};
  },
};

describe('attributes in the kernel', () => {
  it('are current after a path walk and under a lock, and show no zeros', async () => {
    const counts = { discarded: 0, hits: 0 };
    for (let seed = 1; seed <= SEEDS; seed++) {
      const simulation = new AttributesSimulation(seed);
      await simulation.run();
      assert.deepEqual(simulation.violations, [], `seed ${seed}`);
      counts.discarded += simulation.kernel.counts.discarded;
      counts.hits += simulation.kernel.counts.hits;
    }
    assert.ok(counts.discarded > SEEDS && counts.hits > SEEDS, JSON.stringify(counts));
  });

  for (const [name, plant] of Object.entries(MISTAKES)) {
    it(`are found to be old if ${name}`, async (t) => {
      await searchSeed(t, SEEDS_MAX, async (seed) => {
        const simulation = new AttributesSimulation(seed);
        plant(simulation);
        await simulation.run();
        return simulation.violations.length > 0;
      });
    });
  }
});
