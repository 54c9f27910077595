import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts } from '../harness/simulator.ts';
import { BREAKING_FAULTS } from './disks/disk-fault.ts';
import { DISK_MUTATIONS } from './disks/mutations.ts';
import { type BlocksOptions, DEFAULTS, PROFILES } from './options.ts';
import { runBlocks } from './simulation.ts';

const OPTIONS: BlocksOptions = { ...DEFAULTS, ...PROFILES['disks'] };
/** The seed chooses the fault of the last disk, so these seeds have each kind. */
const SEEDS = BREAKING_FAULTS.length;
const MUTATION_SEEDS_MAX = 12;
/** Only the last disk breaks. */
const CALM: Partial<BlocksOptions> = { seconds: 3, founders: 4, nodes: 4, diskFaults: 1e-9 };

const CASES: readonly [
  mistake: keyof typeof DISK_MUTATIONS,
  check: string,
  options: Partial<BlocksOptions>,
][] = [
  ['stay-in-ring', 'stays', CALM],
  ['never-return', 'returns', CALM],
  ['keep-old-files', 'returns', CALM],
  ['close-read-only', 'last-copy', CALM],
  ['blame-copies', 'false-damage', CALM],
  ['wait-for-ever', 'queued', { seconds: 20, diskFaults: 0.3, slowDisks: 0 }],
  ['busy-is-hung', 'false-alarm', { seconds: 30, diskFaults: 0.3, slowDisks: 1, reading: 0.8 }],
];

describe('simulated block nodes with slow, hung, read-only and dead disks', () => {
  it('leave the ring, lose no block, and return', async () => {
    const total: Counts = {};
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { violation, counts } = await runBlocks(seed, OPTIONS);
      assert.equal(
        violation,
        undefined,
        `npm run sim -- --seed ${seed} --profile disks\n${violation?.message}`,
      );
      addCounts(total, counts);
    }
    assert.ok(total['diskFaults']! >= SEEDS && total['leftRing']! > SEEDS, JSON.stringify(total));
    assert.ok(total['putsFailed']! < total['puts']! / 20);
  });

  for (const [mistake, check, options] of CASES) {
    it(`are caught at ${mistake}, by ${check}`, async (t) => {
      await searchSeed(t, MUTATION_SEEDS_MAX, async (seed) => {
        const run = { mutation: DISK_MUTATIONS[mistake], only: [check] };
        const { violation } = await runBlocks(seed, { ...OPTIONS, ...options }, run);
        assert.equal(violation?.check ?? check, check, violation?.message);
        return violation !== undefined;
      });
    });
  }
});
