import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { ChangeSet } from '../../../../src/core/namespace/types.ts';
import {
  BUSY_CHANGES_MIN,
  Sharing,
  type SharingComponents,
} from '../../../../src/server/meta/leader/sharing.ts';
import { TurnYield } from '../../../../src/server/meta/leader/turn-yield.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

const [TMP, NEW] = [2, 3];
const DELIVERY = {
  inodes: [],
  edits: { entries: [TMP, NEW, TMP].map((parent) => ({ parent })) },
} as unknown as ChangeSet;

for (const [writers, goOn] of [
  [4, true],
  [8, false],
] as const) {
  it(`the turns of ${writers} writers of a maildir ${goOn ? 'go on' : 'pause'} in both directories`, () => {
    const components = { timers: new VirtualTimers(), takesTurns: () => true };
    const sharing = new Sharing(components as unknown as SharingComponents);
    for (let i = 0; i < writers * BUSY_CHANGES_MIN; i++) {
      for (const ino of [TMP, NEW]) sharing.asked(i % writers, ino);
    }
    for (let turn = 0; turn < 20; turn++) {
      sharing.turned(turn % writers, [TMP, NEW]);
      for (let i = 0; i < 5; i++) sharing.applied(turn % writers, DELIVERY, true);
    }
    assert.deepEqual([sharing.hasTurns(TMP), sharing.hasTurns(NEW)], [goOn, goOn]);
  });
}

it('poor turns pause although each of them brings a new unit', () => {
  const turns = new TurnYield(new VirtualTimers());
  for (let turn = 0; turn < 20; turn++) {
    turns.restart();
    turns.turned();
  }
  assert.ok(turns.isPaused);
});
