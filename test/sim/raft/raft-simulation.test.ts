import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { orLong } from '../../support/long.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { runRaftSimulation } from './raft-simulation.ts';
import { noCounts, type PlantedBug, type SimulationCounts } from './world.ts';

const SEEDS = orLong(120, 300);
const IMAGE_SEEDS = 60;
const SEEDS_RUN_TWICE = 25;
/** A planted bug must be found within this many seeds. */
const BUG_SEEDS_MAX = 400;
const BUGS: readonly PlantedBug[] = [
  'send-before-persist',
  'count-unpersisted-self',
  'forget-vote',
  'skip-fsync',
  'read-without-lease',
  'read-before-apply',
  'no-vote-floor',
];

function add(total: SimulationCounts, counts: SimulationCounts): void {
  for (const key of Object.keys(total) as (keyof SimulationCounts)[]) total[key] += counts[key];
}

describe('Raft simulation', () => {
  it(`keeps its promises under faults (${SEEDS} seeds)`, (t) => {
    const total = noCounts();
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { violation, counts } = runRaftSimulation(seed);
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.stack}`);
      add(total, counts);
    }
    t.diagnostic(JSON.stringify(total));
    // A simulation without faults proves nothing.
    for (const [what, count] of Object.entries(total)) assert.ok(count >= SEEDS / 4, `${what}: ${count}`);
  });

  it(`keeps its promises when nodes start from old images (${IMAGE_SEEDS} seeds)`, () => {
    let losses = 0;
    for (let seed = 1; seed <= IMAGE_SEEDS; seed++) {
      const { violation, lossesFound } = runRaftSimulation(seed, { oldImages: true });
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.stack}`);
      losses += lossesFound;
    }
    assert.ok(losses >= IMAGE_SEEDS / 4, `losses found: ${losses}`);
  });

  it('repeats a run exactly for the same seed', () => {
    const hashes = new Set<string>();
    for (let seed = 1; seed <= SEEDS_RUN_TWICE; seed++) {
      const { traceHash } = runRaftSimulation(seed);
      assert.equal(runRaftSimulation(seed).traceHash, traceHash, `seed ${seed}`);
      hashes.add(traceHash);
    }
    assert.equal(hashes.size, SEEDS_RUN_TWICE);
  });

  for (const bug of BUGS) {
    it(`detects the planted mistake ${bug} of a driver`, async (t) => {
      const options = { bug, strikeOneIn: 150, oldImages: bug === 'no-vote-floor' };
      await searchSeed(
        t,
        BUG_SEEDS_MAX,
        (seed) => runRaftSimulation(seed, options).violation?.name === 'SafetyViolation',
      );
    });
  }
});
