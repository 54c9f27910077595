import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { KernelCaches } from '../../../mount/devfuse/kernel-caches.ts';
import { isRegular } from '../../../src/base/posix.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { RenamesSimulation } from './renames-simulation.ts';

const SEEDS = Number(process.env['MODEL_RUNS'] ?? 15);
/** A planted mistake must be found within this many seeds. */
const SEEDS_MAX = 300;

const MISTAKES: Readonly<Record<string, (caches: KernelCaches) => void>> = {
  'each LOOKUP gets its true answer': ({ races }) => {
    races.sourcesOf = () => [];
  },
  'a source in the cache of the kernel is overlooked': ({ races }) => {
    const sourcesOf = races.sourcesOf.bind(races);
    races.sourcesOf = (lookup, found) =>
      sourcesOf(lookup, found).filter(
        ({ key }) => lookup.before === undefined || key === lookup.before.found?.key,
      );
  },
  'the lookup after a revalidation counts as a new call': ({ races }) => {
    const begin = races.begin.bind(races);
    races.begin = (entry, reply) => {
      const lookup = begin(entry, reply);
      return lookup.mayRepeat === undefined
        ? lookup
        : { ...lookup, periods: [], before: { repliedMs: Number.MAX_SAFE_INTEGER, found: undefined } };
    };
  },
  'a file with hard links is taken to have kept them': ({ races }) => {
    const sourcesOf = races.sourcesOf.bind(races);
    races.sourcesOf = (lookup, found) =>
      isRegular(found) && found.nlink > 1 ? [] : sourcesOf(lookup, found);
  },
  'each OPEN of an alias is refused': ({ refusedOpens }) => {
    refusedOpens.refuses = () => true;
    refusedOpens.refusesHidden = () => true;
  },
};

describe('renames of one name on several mounts', () => {
  it('succeed only if the cluster has made them, and never show ESTALE', async () => {
    const counts = { renames: 0, losses: 0 };
    for (let seed = 1; seed <= SEEDS; seed++) {
      const simulation = new RenamesSimulation(seed);
      await simulation.run();
      assert.deepEqual(simulation.violations, [], `seed ${seed}`);
      counts.renames += simulation.renames;
      for (const { lostRenames } of simulation.kernels) counts.losses += lostRenames;
    }
    assert.ok(counts.renames > SEEDS && counts.losses > SEEDS, JSON.stringify(counts));
  });

  for (const [name, plant] of Object.entries(MISTAKES)) {
    it(`are found to be wrong if ${name}`, async (t) => {
      await searchSeed(t, SEEDS_MAX, async (seed) => {
        const simulation = new RenamesSimulation(seed, plant);
        await simulation.run();
        return simulation.violations.length > 0;
      });
    });
  }
});
