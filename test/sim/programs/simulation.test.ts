import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { VfsCore } from '../../../src/client/vfs/core.ts';
import { Tenures } from '../../../src/client/vfs/locks/tenures.ts';
import type { CommitOutcome } from '../../../src/ports/meta-service.ts';
import { DEFAULT_POLICIES } from '../harness/holder-policies.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts } from '../harness/simulator.ts';
import { PROGRAM_KINDS } from './programs.ts';
import { PROGRAMS } from './simulation.ts';

const SEARCHED_SEEDS = 400;
const run = (seed: number, program = 0) =>
  PROGRAMS.run(seed, { ...PROGRAMS.defaults, program, ...(program !== 0 && DEFAULT_POLICIES) }, {});

const everyDoubtEnds = (outcome: CommitOutcome) => (t: TestContext) => {
  const { commit } = MetaClient.prototype;
  t.mock.method(
    MetaClient.prototype,
    'commit',
    function (this: MetaClient, ...[ops, options]: Parameters<typeof commit>) {
      return commit.call(this, ops, {
        ...options,
        onDoubt: (late) => options?.onDoubt?.(() => late().then(() => outcome)),
      });
    },
  );
};

const noTenures = (t: TestContext) => t.mock.method(Tenures.prototype, 'of', () => []);

const MISTAKES = [
  {
    name: 'an append in doubt is repeated',
    program: 1,
    check: 'repeated',
    plant: everyDoubtEnds('unapplied'),
  },
  {
    name: 'equal bytes are taken for an append',
    program: 2,
    check: 'lost',
    plant: everyDoubtEnds('unknown'),
  },
  { name: 'a write in doubt is dropped', program: 3, check: 'lost', plant: everyDoubtEnds('applied') },
  { name: 'a write in doubt is repeated', program: 4, check: 'repeated', plant: everyDoubtEnds('unapplied') },
  {
    name: 'data outlives its lock',
    program: 5,
    check: 'exclusion',
    plant: (t: TestContext) => {
      noTenures(t);
      t.mock.method(VfsCore.prototype, 'displace', () => undefined);
    },
  },
  {
    name: 'fsync of a directory does not wait for a save',
    program: 7,
    check: 'lost',
    plant: (t: TestContext) => t.mock.method(VfsCore.prototype, 'durable', async () => undefined),
  },
  {
    name: 'fsync of a directory does not wait for a claim',
    program: 8,
    check: 'exclusion',
    plant: (t: TestContext) => t.mock.method(VfsCore.prototype, 'durable', async () => undefined),
  },
  { name: 'a journal outlives the lock of its database', program: 9, check: 'lost', plant: noTenures },
  { name: 'a log outlives the lock of its index', program: 10, check: 'lost', plant: noTenures },
];

describe('programs that share files, in a simulation with long outages', () => {
  it('lose and repeat nothing', async () => {
    const total: Counts = {};
    for (let seed = 1; seed <= 2 * PROGRAM_KINDS.length; seed++) {
      const { violation, counts } = await run(seed);
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
      addCounts(total, counts);
    }
    for (const name of ['failures', 'unknownOutcomes', 'replayed', 'compactions']) {
      assert.ok(total[name], name);
    }
    assert.ok(total['steps']! > 2 * total['failures']!, 'most steps succeed');
  });

  for (const { name, program, check, plant } of MISTAKES) {
    it(`are checked so that it is noticed if ${name}`, async (t) => {
      plant(t);
      await searchSeed(
        t,
        SEARCHED_SEEDS,
        async (seed) => (await run(seed, program)).violation?.check === check,
      );
    });
  }
});
