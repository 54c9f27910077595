import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { Judge } from '../../../src/core/namespace/history/judge.ts';
import { keepingPast } from '../../../src/core/namespace/history/keeping-rows.ts';
import type { Lifetime } from '../../../src/core/namespace/history/lifetime.ts';
import { Places } from '../../../src/core/namespace/history/places.ts';
import { Thinning } from '../../../src/core/namespace/history/thinning.ts';
import { NO_HISTORY } from '../../../src/core/namespace/history/totals.ts';
import { View } from '../../../src/core/namespace/history/view.ts';
import { HISTORY_KEY, TABLE } from '../../../src/core/namespace/keys.ts';
import { RowView } from '../../../src/core/namespace/row-view.ts';
import { GUARD, HISTORY } from '../../../src/core/namespace/rows.ts';
import type { Rows } from '../../../src/core/namespace/types.ts';
import { Downgrades } from '../../../src/server/meta/leader/coherence/downgrades.ts';
import { Expiry } from '../../../src/server/meta/leader/snapshots/expiry.ts';
import { Sweeper } from '../../../src/server/meta/leader/snapshots/sweeper.ts';
import { Ticker } from '../../../src/server/meta/leader/snapshots/ticker.ts';
import { plantParts } from '../../support/meta/planted-parts.ts';
import { findProfile } from '../harness/profiles.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts } from '../harness/simulator.ts';

const SEARCHED_SEEDS = 40;

function run(profile: string, seed: number) {
  const { simulator, options } = findProfile(profile);
  return simulator.run(seed, options(seed), {});
}

/** The prototype of the rows that keep the past. */
function keeper(): Rows & Required<Rows>['past'] {
  const rows = new RowView({ cacheBytesMax: 1_000 });
  rows.write(HISTORY_KEY, HISTORY, { ...NO_HISTORY, lastMoment: 1 });
  return Object.getPrototypeOf(keepingPast(rows, 2));
}

/** Copies of one table get lost on their way to the rows. */
const dropCopies = (table: number) => (t: TestContext) => {
  const { insert } = RowView.prototype;
  t.mock.method(RowView.prototype, 'insert', function (this: RowView, ...all: Parameters<typeof insert>) {
    if (all[0][0] !== table) insert.apply(this, all);
  });
};

const MISTAKES: readonly (readonly [
  name: string,
  profile: string,
  check: string,
  plant: (t: TestContext) => void,
])[] = [
  ['an entry is not copied', 'past-rows', 'view', dropCopies(TABLE.pastDentry)],
  ['an extended attribute is not copied', 'past-rows', 'view', dropCopies(TABLE.pastXattr)],
  ['no block is held', 'past-rows', 'blocks', (t) => t.mock.method(keeper(), 'hold', () => false)],
  [
    'a hold is counted twice',
    'past-rows',
    'rows',
    (t) => {
      const { hold } = keeper();
      t.mock.method(keeper(), 'hold', function (this: Rows, ...all: Parameters<typeof hold>) {
        return hold.apply(this, all) || true;
      });
    },
  ],
  [
    'a view finds no chunk by its number',
    'past-rows',
    'view',
    (t) =>
      t.mock.method(View.prototype, 'getMany', function (this: View, keys: Uint8Array[]) {
        return Promise.all(
          keys.map(async (key) => (key[0] === TABLE.chunk ? undefined : await this.get(key))),
        );
      }),
  ],
  [
    'the sweeper takes the first place of an inode for all later ones',
    'past-rows',
    'view',
    (t) => {
      const { stayOf } = Places.prototype;
      t.mock.method(Places.prototype, 'stayOf', async function (this: Places, ino: number, at: number) {
        return { ...(await stayOf.call(this, ino, at)), to: Number.MAX_SAFE_INTEGER };
      });
    },
  ],
  [
    'the rows of a version that history keeps are forgotten',
    'past-rows',
    'view',
    (t) => {
      const { historyNeeds } = Judge.prototype;
      t.mock.method(
        Judge.prototype,
        'historyNeeds',
        function (this: Judge, ...all: Parameters<typeof historyNeeds>) {
          return all[0][0] === TABLE.pastChunk ? Promise.resolve(false) : historyNeeds.apply(this, all);
        },
      );
    },
  ],
  [
    'a retention is found by the last place of a directory alone',
    'past-rows',
    'promise',
    (t) => t.mock.method(GUARD, 'decode', () => ({ died: 0, uid: 0, directory: true })),
  ],
  [
    'thinning keeps no version for a whole minute',
    'past-rows',
    'promise',
    (t) => {
      const { keeps } = Thinning.prototype;
      t.mock.method(Thinning.prototype, 'keeps', function (this: Thinning, version: Lifetime) {
        return keeps.call(this, { ...version, born: version.died });
      });
    },
  ],
  [
    'a change gets no moment',
    'snapshots',
    'past',
    (t) => t.mock.method(Ticker.prototype, 'changed', () => undefined),
  ],
  [
    'moments never expire',
    'snapshots',
    'space',
    (t) => t.mock.method(Expiry.prototype, 'shorten', async () => 0),
  ],
  [
    'mounts are not asked for their changes',
    'snapshots',
    'past',
    (t) =>
      plantParts(t.mock, {
        Downgrades: class extends Downgrades {
          override flush = async () => true;
        },
      }),
  ],
  ['no block is held', 'snapshots', 'past', (t) => t.mock.method(keeper(), 'hold', () => false)],
  [
    'a deletion does not start the sweeper',
    'snapshots',
    'space',
    (t) => t.mock.method(Sweeper.prototype, 'deleted', () => undefined),
  ],
];

describe('snapshots in a simulation', () => {
  for (const [profile, seeds, counted] of [
    ['past-rows', 4, ['snapshots', 'comparisons', 'forgotten', 'moments', 'gaps']],
    ['past-operator', 2, ['pastReads']],
    ['snapshots', 6, ['snapshots', 'pastReads', 'restores', 'deletions', 'timesRead']],
  ] as const) {
    it(`equal the trees of the model (${profile})`, async () => {
      const total: Counts = {};
      for (let seed = 1; seed <= seeds; seed++) {
        const { violation, counts } = await run(profile, seed);
        assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
        addCounts(total, counts);
      }
      for (const name of counted) assert.ok((total[name] ?? 0) >= seeds, `${name}: ${total[name]}`);
    });
  }

  it('keep their promises with the seeds that have found a fault', async () => {
    // History let the log of an old image grow while it was fenced, until the log was compacted.
    const { violation } = await run('past-operator', 1734179784);
    assert.equal(violation, undefined, violation?.message);
  });

  for (const [name, profile, check, plant] of MISTAKES) {
    it(`are checked so that it is noticed if ${name} (${profile})`, async (t) => {
      plant(t);
      await searchSeed(
        t,
        SEARCHED_SEEDS,
        async (seed) => (await run(profile, seed)).violation?.check === check,
      );
    });
  }
});
