import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { KernelCache } from '../../../src/client/vfs/kernel-cache.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { PagesSimulation } from './pages-simulation.ts';

const SEEDS = Number(process.env['MODEL_RUNS'] ?? 10);
/** A planted mistake must be found within this many seeds. */
const SEEDS_MAX = 200;

const MISTAKES: Readonly<Record<string, (mock: TestContext['mock']) => unknown>> = {
  'each open brings its own': (mock) => mock.method(KernelCache.prototype, 'awaitsFirstPages', () => true),
  'each FORGET is taken to end the inode': (mock) => {
    const { forget } = KernelCache.prototype;
    mock.method(KernelCache.prototype, 'forget', function (this: KernelCache, ino: number) {
      forget.call(this, ino, Number.POSITIVE_INFINITY);
    });
  },
  'an open relies on another one to drop the old pages': (mock) => {
    const { opened } = KernelCache.prototype;
    mock.method(
      KernelCache.prototype,
      'opened',
      function (this: KernelCache, ...args: Parameters<typeof opened>) {
        const keeps = opened.apply(this, args);
        this.used(args[0], args[2]);
        return keeps;
      },
    );
  },
};

describe('the pages of a file after an open', () => {
  it('are never old, and never locked', async () => {
    let stores = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const simulation = new PagesSimulation(seed);
      await simulation.run();
      assert.deepEqual(simulation.violations, [], `seed ${seed}`);
      stores += simulation.stores;
    }
    assert.ok(stores > 3 * SEEDS, `${stores} opens have brought pages`);
  });

  for (const [name, plant] of Object.entries(MISTAKES)) {
    it(`are found to be wrong if ${name}`, async (t) => {
      plant(t.mock);
      await searchSeed(t, SEEDS_MAX, async (seed) => {
        const simulation = new PagesSimulation(seed);
        await simulation.run();
        return simulation.violations.length > 0;
      });
    });
  }
});
