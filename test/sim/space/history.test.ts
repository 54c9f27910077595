import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { Freeable } from '../../../src/core/namespace/history/freeable.ts';
import type { Row } from '../../../src/core/namespace/types.ts';
import { WriteDemand } from '../../../src/core/space/write-demand.ts';
import { orLong } from '../../support/long.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { HISTORY_SPACE } from './history-simulation.ts';

const SEEDS = orLong(3, 50);
const SEARCHED_SEEDS_MAX = 40;
const run = (seed: number) => HISTORY_SPACE.run(seed, HISTORY_SPACE.defaults, {});
const { add, cutFor } = Freeable.prototype;

/** Plants each mistake, by the check that has to find it. */
const MISTAKES: readonly (readonly [name: string, check: string, plant: (t: TestContext) => void])[] = [
  [
    'history gives way without a write',
    'slip',
    (t) => t.mock.getter(WriteDemand.prototype, 'refusedMs', () => Number.POSITIVE_INFINITY),
  ],
  [
    'history ignores refused puts',
    'starved',
    (t) => t.mock.getter(WriteDemand.prototype, 'refusedMs', () => Number.NEGATIVE_INFINITY),
  ],
  [
    'the blocks of snapshots count as history',
    'futile',
    (t) =>
      t.mock.method(Freeable.prototype, 'add', function (this: Freeable, page: readonly Row[]) {
        return add.call(this, page, []);
      }),
  ],
  [
    'history frees more than is needed',
    'excess',
    (t) =>
      t.mock.method(Freeable.prototype, 'cutFor', function (this: Freeable, _: number, horizon: number) {
        return cutFor.call(this, Number.POSITIVE_INFINITY, horizon);
      }),
  ],
];

describe('history on a full block node', () => {
  it('gives way only as far as that frees space for a write', async () => {
    let givenUp = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { violation, counts } = await run(seed);
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
      givenUp += counts['givenUp']!;
    }
    assert.ok(givenUp >= SEEDS, `${givenUp} files were given up`);
  });

  for (const [name, check, plant] of MISTAKES) {
    it(`is checked so that it is noticed if ${name}`, async (t) => {
      plant(t);
      await searchSeed(t, SEARCHED_SEEDS_MAX, async (seed) => (await run(seed)).violation?.check === check);
    });
  }
});
