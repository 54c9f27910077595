import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { BlockSet } from '../../../src/backup/block-set.ts';
import { Catalog } from '../../../src/backup/catalog.ts';
import { DamageCheck } from '../../../src/backup/damage.ts';
import { Lock } from '../../../src/backup/lock.ts';
import { type Backup, timeOf } from '../../../src/backup/manifests.ts';
import { Retention } from '../../../src/backup/retention.ts';
import { orLong } from '../../support/long.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts } from '../harness/simulator.ts';
import { BACKUP } from './simulation.ts';

const SEEDS = orLong(4, 100);
const run = (seed: number) => BACKUP.run(seed, BACKUP.defaults, {});

const findsNothing = (blocks: BlockSet): Promise<BlockSet> => blocks.filter(() => false);

/** Plants each mistake, by the check that has to find it. */
const MISTAKES: readonly (readonly [name: string, check: string, plant: (t: TestContext) => void])[] = [
  [
    'a prune trusts the listing',
    'broken',
    (t) => t.mock.method(Catalog.prototype, 'read', async () => new Set()),
  ],
  [
    'a run goes on without its lock',
    'broken',
    (t) => t.mock.method(Lock.prototype, 'confirm', async () => {}),
  ],
  [
    'a backup builds on a missing bundle',
    'broken',
    (t) => t.mock.method(DamageCheck.prototype, 'probe', findsNothing),
  ],
  [
    'a prune does not read the successor',
    'pushed-out',
    (t) => t.mock.method(DamageCheck.prototype, 'read', findsNothing),
  ],
  [
    'an empty cluster replaces backups',
    'pushed-out',
    (t) => t.mock.method(Retention.prototype, 'replaces', () => true),
  ],
  [
    'a clone replaces backups',
    'pushed-out',
    (t) => {
      const { replaces } = Retention.prototype;
      t.mock.method(
        Retention.prototype,
        'replaces',
        function (this: Retention, later: Backup, earlier: Backup) {
          return replaces.call(this, later, { ...earlier, milestones: [] });
        },
      );
    },
  ],
  [
    'the clock orders the backups',
    'pushed-out',
    (t) => {
      const { removedOf } = Retention.prototype;
      t.mock.method(Retention.prototype, 'removedOf', function (this: Retention, backups: readonly Backup[]) {
        return removedOf.call(
          this,
          backups.toSorted((a, b) => timeOf(a) - timeOf(b)),
        );
      });
    },
  ],
];

describe('a place of backups under faults', () => {
  it('loses no good backup', async () => {
    const total: Counts = {};
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { violation, counts } = await run(seed);
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
      addCounts(total, counts);
    }
    for (const [name, count] of Object.entries(total)) assert.ok(count > 0, name);
  });

  it('is healed after a wrong bit in a block that no backup had at the last verify', async () => {
    assert.equal((await run(3_114_752_703)).violation, undefined);
  });

  for (const [name, check, plant] of MISTAKES) {
    it(`is checked so that it is noticed if ${name}`, async (t) => {
      plant(t);
      await searchSeed(t, 200, async (seed) => (await run(seed)).violation?.check === check);
    });
  }
});
