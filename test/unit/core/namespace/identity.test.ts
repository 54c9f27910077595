import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { seededRandom } from '../../../../src/base/random.ts';
import { FORMAT_VERSION } from '../../../../src/core/namespace/cluster.ts';
import { RECOVERY_INO_GAP } from '../../../../src/core/namespace/counters.ts';
import { followed, newEpoch, relationOf } from '../../../../src/core/namespace/identity.ts';
import { readCounters } from '../../../../src/core/namespace/read.ts';
import {
  isImplausible,
  OTHER_HISTORY_COPIES_MIN,
  UNEXPLAINED_COPIES_MIN,
} from '../../../../src/core/namespace/suspect-copies.ts';
import { NamespaceMachine } from '../../../support/namespace/namespace-machine.ts';

const first = { identity: 'a', epoch: '', level: 2, index: 100 };

describe('a cluster as a client or a block node knows it', () => {
  it('is the same while its index does not go back', () => {
    const known = followed(undefined, first);
    assert.equal(relationOf(known, first), 'same');
    assert.equal(relationOf(known, { ...first, index: 101 }), 'same');
    assert.equal(relationOf(known, { ...first, index: 99 }), 'setBack');
    assert.equal(relationOf(known, { ...first, identity: 'b', index: 500 }), 'foreign');
  });

  it('follows each recovery, and never returns to an earlier epoch', () => {
    let known = followed(undefined, first);
    for (const epoch of ['x', 'y', 'z']) {
      assert.equal(relationOf(known, { ...first, epoch, index: 1 }), 'recovered');
      known = followed(known, { ...first, epoch, index: 1 });
    }
    for (const epoch of ['', 'x', 'y']) assert.equal(relationOf(known, { ...first, epoch }), 'superseded');
    assert.deepEqual(followed(known, { ...first, epoch: 'z' }).formerEpochs, ['x', 'y']);
    assert.equal(relationOf(followed(undefined, { ...first, epoch: 'x' }), first), 'superseded');
  });
});

describe('the inode numbers of an epoch', () => {
  const at = (sec: number) => newEpoch(seededRandom(1), { sec, nsec: 0 }).nextIno;

  it('begin a million higher for each second', () => {
    assert.ok(at(1_800_000_001) - at(1_800_000_000) >= 1_000_000);
    assert.ok(Number.isSafeInteger(2 * at(4_000_000_000)));
  });

  it('differ for two recoveries from the same rows, also if those are ahead of the clock', async () => {
    const firstAfter = async (...secs: number[]) => {
      const machine = new NamespaceMachine();
      const value = { clusterId: 'c', replicas: 3, formatVersion: FORMAT_VERSION, time: undefined };
      machine.apply({ body: { $case: 'initCluster', value } });
      for (const sec of secs) {
        machine.apply({ body: { $case: 'beginEpoch', value: { id: 'e', nextIno: at(sec) } } });
      }
      return (await readCounters(machine.store)).nextIno;
    };
    const now = 1_800_000_000;
    for (const earlier of [now - 86_400, now - 10, now + 86_400]) {
      const [before, one, other] = [
        await firstAfter(earlier),
        await firstAfter(earlier, now),
        await firstAfter(earlier, now + 1),
      ];
      assert.ok(Math.min(one, other) >= before + RECOVERY_INO_GAP);
      assert.ok(Math.abs(other - one) >= 1_000_000);
    }
  });

  it('ignore a clock that would use them up', () => {
    assert.deepEqual([at(-5), at(2 ** 40)], [0, 0]);
  });
});

describe('copies without a row', () => {
  const copies = (count: number, uploadedAt: number) =>
    Array.from({ length: count }, () => ({ blockId: new Uint8Array(32), length: 1, uploadedAt }));
  const base = {
    listed: 200,
    appliedIndex: 1000,
    recovered: false,
    releasedUpTo: undefined,
    reclaim: { floor: 0, droppedBlocks: 0 },
  };

  it('are garbage while they are few, or the smaller part', () => {
    assert.ok(!isImplausible({ ...base, rowless: copies(UNEXPLAINED_COPIES_MIN - 1, 50) }));
    assert.ok(!isImplausible({ ...base, listed: 512, rowless: copies(200, 50) }));
    assert.ok(isImplausible({ ...base, rowless: copies(UNEXPLAINED_COPIES_MIN, 50) }));
  });

  it('are garbage if as many rows were dropped after their upload', () => {
    const rowless = copies(200, 50);
    assert.ok(!isImplausible({ ...base, rowless, reclaim: { floor: 60, droppedBlocks: 200 } }));
    assert.ok(isImplausible({ ...base, rowless, reclaim: { floor: 60, droppedBlocks: 3 } }));
    assert.ok(isImplausible({ ...base, rowless, reclaim: { floor: 40, droppedBlocks: 200 } }));
  });

  it('are suspect beyond the end of the log, and after a recovery', () => {
    assert.ok(isImplausible({ ...base, rowless: copies(OTHER_HISTORY_COPIES_MIN, 1001) }));
    assert.ok(isImplausible({ ...base, recovered: true, rowless: copies(OTHER_HISTORY_COPIES_MIN, 50) }));
    assert.ok(
      !isImplausible({ ...base, recovered: true, rowless: copies(OTHER_HISTORY_COPIES_MIN - 1, 50) }),
    );
  });

  it('are garbage once they are released, and later ones are judged anew', () => {
    const released = { ...base, recovered: true, releasedUpTo: 500 };
    assert.ok(!isImplausible({ ...released, rowless: copies(200, 500) }));
    assert.ok(!isImplausible({ ...released, rowless: copies(20, 501) }));
    assert.ok(isImplausible({ ...released, rowless: copies(200, 501) }));
  });
});
