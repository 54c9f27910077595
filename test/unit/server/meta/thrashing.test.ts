import assert from 'node:assert/strict';
import { it } from 'node:test';
import { S_IFREG } from '../../../../src/base/posix.ts';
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
  inodes: [{ attr: { ino: 9, mode: S_IFREG, dataVersion: 1 }, previousVersion: 0 }],
  edits: { entries: [TMP, NEW, TMP].map((parent) => ({ parent })) },
} as unknown as ChangeSet;

for (const [writers, takesLocks, goOn] of [
  [2, false, false],
  [4, false, false],
  [4, true, true],
  [8, false, false],
] as const) {
  const kind = takesLocks ? 'locking writers' : 'writers';
  it(`the slices of ${writers} ${kind} of a maildir ${goOn ? 'go on' : 'pause'} in both directories`, () => {
    const contention = new Contention(idleLeader(), () => 0);
    for (let i = 0; i < writers * BUSY_CHANGES_MIN; i++) {
      contention.observe({ kind: 'requested', session: i % writers, units: [TMP, NEW] });
    }
    for (let slice = 0; slice < 20; slice++) {
      const session = slice % writers;
      contention.observe({ kind: 'sliceBegan', session, units: [TMP, NEW] });
      for (let i = 0; i < 5; i++) {
        if (takesLocks) contention.observe({ kind: 'lockedLocally', session, requests: 1 });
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
