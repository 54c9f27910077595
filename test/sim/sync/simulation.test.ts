import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { orLong } from '../../support/long.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts } from '../harness/simulator.ts';
import { MISTAKES, type Mistake } from './mistakes.ts';
import { DEFAULTS } from './options.ts';
import { runSync } from './simulation.ts';

const SEEDS = orLong(15, 40);
/** Seeds that show a fault which the product or a check has had. */
const FOUND: readonly (readonly [seed: number, journal: number])[] = [
  [10309109, 0], // A conflict copy took the name of one that a user had deleted.
  [1482650652, 0], // A new file under the old name of a renamed one replaced it.
  [3661758862, DEFAULTS.journal], // A crash left rows of both names, and a user undid the rename.
];

describe('folders that are synced with a simulated cluster', () => {
  it('become equal and lose no content, whichever processes crash', async () => {
    const total: Counts = {};
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { violation, counts } = await runSync(seed, DEFAULTS);
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
      addCounts(total, counts);
    }
    for (const name of [
      'crashes',
      'conflicts',
      'changes',
      'restores',
      'patterns',
      'unmounts',
      'errors',
      'expiries',
      'bookmarks',
    ]) {
      assert.ok((total[name] ?? 0) > SEEDS / 2, `${name}: ${total[name]}`);
    }
  });

  it('pass with the seeds that have found a fault', async () => {
    for (const [seed, journal] of FOUND) {
      assert.equal((await runSync(seed, { ...DEFAULTS, journal })).violation, undefined, `seed ${seed}`);
    }
  });

  it('repeats a run exactly for the same seed', async () => {
    const digests: string[] = [];
    for (const seed of [7, 7, 8]) digests.push((await runSync(seed, DEFAULTS)).digest);
    assert.equal(digests[0], digests[1]);
    assert.notEqual(digests[0], digests[2]);
  });

  for (const mistake of Object.keys(MISTAKES) as Mistake[]) {
    it(`is checked so that ${mistake} is noticed`, async (t) => {
      const [check, likely] = MISTAKES[mistake];
      const options = { ...DEFAULTS, ...likely };
      const found = await searchSeed(
        t,
        200,
        async (seed) => (await runSync(seed, options, { mistake })).violation?.check === check,
      );
      assert.equal((await runSync(found, options)).violation, undefined);
    });
  }
});
