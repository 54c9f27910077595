import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { orLong } from '../../support/long.ts';
import { LeaseSimulation, type LeaseSimulationOptions } from './lease-simulation.ts';

const SEEDS = orLong(2, 6);

async function simulate(options: Omit<LeaseSimulationOptions, 'seed'>): Promise<void> {
  let reads = 0;
  let commits = 0;
  let hits = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const sim = new LeaseSimulation({ ...options, seed });
    await sim.run();
    assert.deepEqual(sim.violations, [], `seed ${seed}`);
    reads += sim.reads;
    commits += sim.commits;
    hits += sim.hits;
  }
  assert.ok(commits > SEEDS * 10, 'clients committed something');
  assert.ok(hits > reads / 20, 'the caches were used');
}

describe('no client reads a version older than one that was acknowledged', () => {
  it('with a steady leader', () =>
    simulate({ clients: 4, durationMs: 4000, faults: false, failovers: false }));
  it('with broken streams and clients cut off', () =>
    simulate({ clients: 4, durationMs: 8000, faults: true, failovers: false }));
  it('with changes of leader', () =>
    simulate({ clients: 3, durationMs: 8000, faults: false, failovers: true }));
  it('with all faults together', () =>
    simulate({ clients: 4, durationMs: 10_000, faults: true, failovers: true }));
});
