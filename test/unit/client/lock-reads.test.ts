import assert from 'node:assert/strict';
import { it } from 'node:test';
import { deferred } from '../../../src/base/async.ts';
import { F_WRLCK } from '../../../src/base/posix.ts';
import {
  DelegatedLocks,
  type DelegatedLocksComponents,
} from '../../../src/client/meta/write-behind/locks/delegated-locks.ts';
import { rangeMessage } from '../../../src/core/namespace/locks/ranges.ts';
import type { GetLockReply } from '../../../src/gen/ringfs/v1/meta.ts';
import type { SetLock } from '../../../src/gen/ringfs/v1/namespace.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';

const FILE = 7;
const lockOf = (owner: number) =>
  ({
    ino: FILE,
    type: F_WRLCK,
    flock: false,
    owner,
    range: rangeMessage(0n, 9n),
    pid: 1,
    ticket: 0,
  }) as SetLock;

/** Reads the locks of a delegated file, and finds none. Returns whether the holder decides then. */
async function decidesAfter(duringRead: (locks: DelegatedLocks) => void): Promise<boolean> {
  const reply = deferred<GetLockReply>();
  const components = {
    timers: new VirtualTimers(),
    delegations: { unitOf: () => FILE, delegationOf: () => ({ ino: FILE, epoch: 1 }) },
    log: { pending: 0, touches: () => false },
    slices: { isContended: () => false },
    ownAttr: () => ({ ino: FILE }),
  } as unknown as DelegatedLocksComponents;
  const locks = new DelegatedLocks(components, {
    now: () => ({ sec: 1, nsec: 0 }),
    readLocks: () => reply.promise,
    onLocksLost: () => assert.fail('no lock is lost'),
  });
  const preparing = locks.prepare(lockOf(1));
  duringRead(locks);
  reply.resolve({ alone: { locks: [] } } as unknown as GetLockReply);
  await preparing;
  return locks.decide(lockOf(1)) !== undefined;
}

it('a holder decides about the locks of a file once it has read them', async () => {
  assert.equal(await decidesAfter(() => undefined), true);
});

for (const isAnswered of [false, true]) {
  it(`a holder does not use a read beside ${isAnswered ? 'an answered' : 'an open'} request to the cluster`, async () => {
    const decides = await decidesAfter((locks) => {
      assert.equal(locks.decide(lockOf(2)), undefined);
      if (isAnswered) locks.settled(lockOf(2));
    });
    assert.equal(decides, false);
  });
}
