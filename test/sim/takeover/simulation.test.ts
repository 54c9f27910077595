import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { addCounts, type Counts } from '../harness/simulator.ts';
import { TAKEOVER } from './simulation.ts';

describe('programs on mounts whose workers are killed at random', () => {
  for (const [at, [profile, options]] of Object.entries(TAKEOVER.profiles).entries()) {
    it(`lose and repeat nothing in the profile ${profile}`, async () => {
      const total: Counts = {};
      for (let seed = 4 * at + 1; seed <= 4 * at + 4; seed++) {
        const { violation, counts } = await TAKEOVER.run(seed, { ...TAKEOVER.defaults, ...options }, {});
        assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
        addCounts(total, counts);
      }
      for (const name of ['kills', 'killsInTakeovers', 'repeatedCalls', 'steps']) {
        assert.ok(total[name], name);
      }
    });
  }
});
