import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { HealthModel } from '../../../src/core/health/health-model.ts';
import type { HealthPolicy } from '../../../src/core/health/policy.ts';
import { RingGuard } from '../../../src/core/health/ring-guard.ts';
import type { Observation } from '../../../src/core/health/types.ts';
import { orLong } from '../../support/long.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts } from '../harness/simulator.ts';
import { World } from '../harness/world.ts';
import { DEFAULTS, type HealthOptions, PROFILES, runHealth } from './simulation.ts';

type Profile = keyof typeof PROFILES;

interface Mistake {
  readonly profile: Profile;
  readonly check: string;
  readonly options?: Partial<HealthOptions>;
  readonly policy?: Partial<HealthPolicy>;
  readonly plant?: (mock: TestContext['mock']) => void;
}

/** No other client contradicts it. */
const LONE_LIAR = { nodes: 0, clients: 1, liars: 1 };

const spareAll = (mock: TestContext['mock']): void =>
  void mock.method(RingGuard.prototype, 'canSpare', () => true);

/** The model takes the leader for the only voter that counts. */
function ignoreVoters(mock: TestContext['mock']): void {
  const { step } = HealthModel.prototype;
  mock.method(HealthModel.prototype, 'step', function (this: HealthModel, seen: Observation) {
    return step.call(this, { ...seen, voters: [seen.leader] });
  });
}

const MISTAKES: Readonly<Record<string, Mistake>> = {
  'a fault that ends with its sign': { profile: 'health', check: 'flapping', policy: { holdMs: 500 } },
  'a hold that does not grow': { profile: 'health', check: 'flapping', policy: { holdMsMax: 10_000 } },
  'blame under even load': { profile: 'health', check: 'false-alarm', policy: { ratio: 0 } },
  'the word of one client': {
    profile: 'health',
    check: 'false-alarm',
    options: LONE_LIAR,
    policy: { witnessesMin: 1 },
  },
  'a node that takes the last copy away': { profile: 'health-racks', check: 'last-copy', plant: spareAll },
  'a node that takes the majority away': { profile: 'health-few', check: 'majority', plant: spareAll },
  'a hand-over without a majority': { profile: 'health-few', check: 'majority', plant: ignoreVoters },
  'a slow disk that goes unnoticed': { profile: 'health', check: 'named', policy: { slowDiskMs: 5_000 } },
};

describe('the model of health', () => {
  for (const [profile, changes] of Object.entries(PROFILES)) {
    it(`blames only the guilty, and keeps majorities and copies: ${profile}`, (t) => {
      const total: Counts = {};
      for (let seed = 1; seed <= orLong(2, 30); seed++) {
        const { violation, counts } = runHealth(new World(seed), { ...DEFAULTS, ...changes });
        assert.equal(violation, undefined, `npm run sim -- --seed ${seed} --profile ${profile}`);
        addCounts(total, counts);
      }
      t.diagnostic(JSON.stringify(total));
      for (const name of ['leaves', 'handOvers', 'loads']) assert.ok(total[name]! > 0, name);
    });
  }

  it('believes no client that is alone', () => {
    const { violation } = runHealth(new World(1, { only: ['false-alarm'] }), { ...DEFAULTS, ...LONE_LIAR });
    assert.equal(violation, undefined);
  });

  for (const [name, { profile, check, options, policy, plant }] of Object.entries(MISTAKES)) {
    it(`has a simulation that finds ${name}`, async (t) => {
      plant?.(t.mock);
      await searchSeed(t, 40, (seed) => {
        const world = new World(seed, { only: [check] });
        return (
          runHealth(world, { ...DEFAULTS, ...PROFILES[profile], ...options }, policy).violation !== undefined
        );
      });
    });
  }
});
