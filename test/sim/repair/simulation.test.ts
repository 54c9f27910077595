import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { AdmissionGate } from '../../../src/server/meta/raft/admission-gate.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts } from '../harness/simulator.ts';
import type { Mistake } from './machine.ts';
import { DEFAULTS, PROFILES, type RepairOptions } from './options.ts';
import { runRepair } from './simulation.ts';

const optionsOf = (profile: string, more: Partial<RepairOptions> = {}): RepairOptions => ({
  ...DEFAULTS,
  ...PROFILES[profile],
  ...more,
});

const MISTAKES: readonly [Mistake, check: string, RepairOptions][] = [
  [
    'admits-itself',
    'votes-twice',
    optionsOf('repair', { damages: 0, wipes: 0, diskFaults: 0, damagedVoters: 1, cuts: 0.6 }),
  ],
  ['admits-itself', 'lost-commit', optionsOf('repair', { damagedVoters: 0, damages: 1, cuts: 0.6 })],
  ['no-sentinels', 'wrong-rows', optionsOf('repair-large')],
  ['no-audit', 'liveness', optionsOf('repair-large', { seconds: 8, crashes: 0, cuts: 0 })],
  ['no-fence', 'old-disk', optionsOf('repair', { wipes: 0.3, oldDisks: 0.5, damages: 0, seconds: 15 })],
];

describe('simulated replicas whose stores are damaged, lost and swapped', () => {
  it('lose no commit, and all become whole without a command', async () => {
    const total: Counts = {};
    for (const profile of Object.keys(PROFILES)) {
      for (let seed = 1; seed <= 3; seed++) {
        const { violation, counts } = await runRepair(seed, optionsOf(profile));
        assert.equal(violation, undefined, `${profile}, seed ${seed}: ${violation?.message}`);
        addCounts(total, counts);
      }
    }
    for (const name of ['damages', 'salvages', 'wipes', 'oldDisks', 'shutOut', 'renewals', 'diskFaults']) {
      assert.ok((total[name] ?? 0) > 0, `${name}: ${total[name]}`);
    }
  });

  it('repeat a run exactly for the same seed', async () => {
    const options = optionsOf('repair', { seconds: 8 });
    assert.equal((await runRepair(7, options)).digest, (await runRepair(7, options)).digest);
  });

  for (const [mistake, check, options] of MISTAKES) {
    it(`are checked so that ${mistake} is noticed as ${check}`, async (t) => {
      if (mistake === 'no-fence') t.mock.method(AdmissionGate.prototype, 'configure', () => undefined);
      await searchSeed(
        t,
        300,
        async (seed) => (await runRepair(seed, options, { mistake })).violation?.check === check,
      );
    });
  }
});
