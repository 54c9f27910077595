import assert from 'node:assert/strict';
import { it } from 'node:test';
import { S_IFDIR, S_IFREG } from '../../../../src/base/posix.ts';
import { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { LeaseTable } from '../../../../src/server/meta/leader/coherence/leases/leases.ts';
import type { SessionContext } from '../../../../src/server/meta/requests/context.ts';
import { leasedRead } from '../../../../src/server/meta/requests/leased-read.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

const [FROM, TO, FILE, OTHER] = [5, 6, 7, 8];
const attr = (ino: number, mode: number, parent: number): Attr => ({
  ...Attr.decode(new Uint8Array()),
  ino,
  mode,
  parent,
  nlink: 1,
  version: 2,
});

for (const [what, named] of [
  ['a listing', FROM],
  ['a read of its neighbour', OTHER],
] as const) {
  it(`a file that moves during ${what} is recalled with its new directory`, async () => {
    const leases = new LeaseTable({ timers: new VirtualTimers() });
    const [holder, mover] = [1, 2].map((id) => leases.open(id, { recall() {}, close() {} }));
    for (const each of [holder!, mover!]) leases.grant(each);
    const delegations = { ready() {}, ends: {}, mayAffect: () => false };
    const coherence = {
      delegations,
      downgrades: {},
      reach: () => ({ creatorsOf: () => [], share: () => [] }),
    };
    const ctx = {
      lead: { leases, coherence, check() {} },
      session: { id: 1, holder },
      replica: { readBarrier() {} },
    } as unknown as SessionContext;
    const inodes = [attr(FROM, S_IFDIR, 1), attr(TO, S_IFDIR, 1), attr(FILE, S_IFREG, TO)].map((each) => ({
      attr: each,
      previousVersion: 1,
      previousDataVersion: 0,
      removed: false,
    }));
    let tries = 0;
    await leasedRead(ctx, [named], async () => {
      if (++tries === 1) leases.change([{ session: 2, inodes }]);
      return { reply: { leased: false }, attrs: tries === 1 ? [attr(FILE, S_IFREG, FROM)] : [] };
    });
    assert.deepEqual([tries, leases.directoryOf(FILE)], [2, TO]);
  });
}
