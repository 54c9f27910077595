import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { orLong } from '../../support/long.ts';
import { runRaftSimulation } from './raft-simulation.ts';
import { noCounts, type PlantedBug, type SimulationCounts } from './world.ts';

const SEEDS = orLong(120, 300);
const IMAGE_SEEDS = 60;
const SEEDS_RUN_TWICE = 25;
/**
 * A planted bug must be found within this many seeds. The given seed was the first that found it
 * when the case was written.
 */
const BUG_SEEDS_MAX = 400;
const BUGS: readonly (readonly [PlantedBug, number])[] = [
  ['send-before-persist', 40],
  ['count-unpersisted-self', 11],
  ['forget-vote', 95],
  ['skip-fsync', 1],
  ['read-without-lease', 2],
  ['read-before-apply', 5],
  ['no-vote-floor', 1],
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

  for (const [bug, from] of BUGS) {
    it(`detects the planted mistake ${bug} of a driver`, (t) => {
      const options = { bug, strikeOneIn: 150, oldImages: bug === 'no-vote-floor' };
      let seed = from;
      let { violation } = runRaftSimulation(seed, options);
      while (violation?.name !== 'SafetyViolation' && seed < from + BUG_SEEDS_MAX) {
        seed += 1;
        violation = runRaftSimulation(seed, options).violation;
      }
      assert.equal(violation?.name, 'SafetyViolation', `no violation from seed ${from} to ${seed}`);
      t.diagnostic(`seed ${seed}: ${violation?.message}`);
    });
  }
});
