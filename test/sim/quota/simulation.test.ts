import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { WriteBack } from '../../../src/client/vfs/write-back.ts';
import { Charges } from '../../../src/core/namespace/usage/charge.ts';
import { Sums } from '../../../src/core/namespace/usage/sums.ts';
import { QuotaKind } from '../../../src/gen/ringfs/v1/usage.ts';
import { Account } from '../../../src/server/meta/leader/usage/account.ts';
import { QuotaTable } from '../../../src/server/meta/leader/usage/quota-table.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts } from '../harness/simulator.ts';
import { QUOTA } from './simulation.ts';

const SEEDS = 3;
const SEARCHED_SEEDS = 60;
const run = (seed: number, foolishLeaders = 0, defaultQuotas = 0) =>
  QUOTA.run(seed, { ...QUOTA.defaults, foolishLeaders, defaultQuotas }, {});

/** Each mistake with the check that has to find it. */
const MISTAKES: readonly (readonly [name: string, check: string, plant: (t: TestContext) => void])[] = [
  [
    'a move takes the sum of a directory, and not what it has reported',
    'usage',
    (t) => t.mock.method(Sums.prototype, 'reportedBy', Sums.prototype.sumOf),
  ],
  [
    'an inode is counted at its change, and again by the count after an upgrade',
    'usage',
    (t) => {
      const { of } = Charges;
      t.mock.method(Charges, 'of', (changes: Parameters<typeof of>[0]) => of(changes, () => true));
    },
  ],
  [
    'the same room is granted twice',
    'limit',
    (t) => t.mock.method(Account.prototype, 'take', () => undefined),
  ],
  [
    'credit goes back before the written data is committed',
    'limit',
    (t) => t.mock.method(WriteBack.prototype, 'flushAll', async () => undefined),
  ],
  [
    'unused credit counts as usage',
    'fill',
    (t) => t.mock.method(Account.prototype, 'exceededBy', Account.prototype.shortOf),
  ],
];

describe('usage and quotas in a simulation', () => {
  it('equal a recount, and keep their limits', async () => {
    const total: Counts = {};
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { violation, counts } = await run(seed, 0.5, seed % 2);
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
      addCounts(total, counts);
    }
    for (const name of ['changes', 'refusals', 'upgrades', 'elections', 'defaultQuotas']) {
      assert.ok(total[name], name);
    }
  });

  it('keep a limit when a file is moved into it during a compaction', async () => {
    assert.equal((await run(2407509155)).violation, undefined);
  });

  it('count what a mount has answered whose connection breaks while a quota is set', async () => {
    assert.equal((await run(1080110767)).violation, undefined);
  });

  it('are checked so that it is noticed if a user gets no account from the default quota', async (t) => {
    t.mock.method(QuotaTable.prototype, 'ofOwner', function (this: QuotaTable, owner: number) {
      const target = { kind: owner % 2 === 0 ? QuotaKind.USER : QuotaKind.GROUP, id: Math.floor(owner / 2) };
      return [this.get(target) ?? []].flat();
    });
    await searchSeed(t, SEARCHED_SEEDS, async (seed) => (await run(seed, 0, 1)).violation?.check === 'limit');
  });

  for (const [name, check, plant] of MISTAKES) {
    it(`are checked so that it is noticed if ${name}`, async (t) => {
      plant(t);
      await searchSeed(t, SEARCHED_SEEDS, async (seed) => (await run(seed)).violation?.check === check);
    });
  }
});
