/** The short run of `npm test`. cluster.test.ts has all profiles, with other seeds. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { runSeed } from './run-seed.ts';

const SEED = 100;
const PROFILES = [
  'swarm',
  'ahead',
  'revoked',
  'shared',
  'trees',
  'files',
  'looks',
  'walks',
  'turns',
  'lent',
  'busy',
  'contended',
];

describe('leases and delegations in the simulated cluster', () => {
  for (const profile of PROFILES) {
    it(`keep their promises: ${profile}`, async () => {
      const { operations, undecided } = await runSeed(SEED, profile);
      assert.equal(undecided, 0);
      assert.ok(operations > 40, `${operations} operations`);
    });
  }

  it('keep them for clients with the key of a machine, whose changes the leader checks', async () => {
    // In this run, a machine writes to a file that only a paused client has so far.
    const { changesAhead } = await runSeed(2_415_128_556, 'paused', { machineKeys: 0.8 });
    assert.ok(changesAhead > 0);
  });

  it('keep them when a conflict copy takes over the number of an inode in one client', async () => {
    const { conflicts } = await runSeed(2_328_318_242, 'paused', { machineKeys: 0.8 });
    assert.ok(conflicts > 0);
  });
});
