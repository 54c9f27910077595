import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { ChangeSet } from '../../../../src/core/namespace/types.ts';
import {
  BUSY_CHANGES_MIN,
  Contention,
} from '../../../../src/server/meta/leader/coherence/policy/contention.ts';
import { ThrashingGuard } from '../../../../src/server/meta/leader/coherence/policy/thrashing.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { idleLeader } from '../../../support/meta/policies.ts';

const [TMP, NEW] = [2, 3];
const DELIVERY = {
  inodes: [],
  edits: { entries: [TMP, NEW, TMP].map((parent) => ({ parent })) },
} as unknown as ChangeSet;

for (const [writers, goOn] of [
  [4, true],
  [8, false],
] as const) {
  it(`the slices of ${writers} writers of a maildir ${goOn ? 'go on' : 'pause'} in both directories`, () => {
    const contention = new Contention(idleLeader(), () => 0);
    for (let i = 0; i < writers * BUSY_CHANGES_MIN; i++) {
      contention.observe({ kind: 'requested', session: i % writers, units: [TMP, NEW] });
    }
    for (let slice = 0; slice < 20; slice++) {
      const session = slice % writers;
      contention.observe({ kind: 'sliceBegan', session, units: [TMP, NEW] });
      for (let i = 0; i < 5; i++) {
        contention.observe({ kind: 'applied', session, changes: DELIVERY, isBatch: true });
      }
    }
    assert.deepEqual([contention.hasSlices(TMP), contention.hasSlices(NEW)], [goOn, goOn]);
  });
}

it('thrashing slices pause although each of them brings a new unit', () => {
  const slices = new ThrashingGuard(new VirtualTimers());
  for (let slice = 0; slice < 20; slice++) {
    slices.restart();
    slices.sliceBegan();
  }
  assert.ok(slices.isPaused);
});
