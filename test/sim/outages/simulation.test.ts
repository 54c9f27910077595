import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { FsError } from '../../../src/base/errno.ts';
import { Lease } from '../../../src/client/meta/connection/lease.ts';
import { DefaultHolderPolicy } from '../../../src/client/meta/write-behind/policy/default-policy.ts';
import { VfsCore } from '../../../src/client/vfs/core.ts';
import type { InodeState } from '../../../src/client/vfs/inode-state.ts';
import { SessionTable } from '../../../src/server/meta/leader/sessions/sessions.ts';
import { slowBatches } from '../../support/meta/slow-batches.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts } from '../harness/simulator.ts';
import { OUTAGES } from './simulation.ts';

const run = (seed: number) => OUTAGES.run(seed, OUTAGES.defaults, {});

function isAbsent(this: SessionTable, id: number) {
  return this.get(id)?.absence !== undefined;
}

/** Each with the check that must notice it. */
const MISTAKES: Readonly<Record<string, [string, (t: TestContext) => unknown]>> = {
  'a single change waits for others': ['at-once', slowBatches],
  'a mount without a leader goes on acknowledging': [
    'acknowledged',
    (t) => {
      const { extend } = Lease.prototype;
      t.mock.method(Lease.prototype, 'extend', function (this: Lease, untilMs: number) {
        extend.call(this, untilMs + 5_000);
      });
    },
  ],
  'the leader revokes delegations too early': [
    'contradiction',
    (t) => t.mock.method(SessionTable.prototype, 'isOverdue', isAbsent),
  ],
  'an idle mount keeps its delegations': [
    'delay',
    (t) => t.mock.method(DefaultHolderPolicy.prototype, 'surplus', () => []),
  ],
  'the leader gives locks away too early': [
    'early-lock',
    (t) => t.mock.method(SessionTable.prototype, 'isEvictable', isAbsent),
  ],
  'the leader never gives locks away': [
    'delay',
    (t) => t.mock.method(SessionTable.prototype, 'isEvictable', () => false),
  ],
  'the leader ends a session that no client has asked for': [
    'pause',
    (t) =>
      t.mock.method(SessionTable.prototype, 'isEvictable', function (this: SessionTable, id: number) {
        if (isAbsent.call(this, id) && this.isOverdue(id)) this.get(id)!.expiring = true;
        return isAbsent.call(this, id) && this.isOverdue(id);
      }),
  ],
  'data is dropped with its lock': [
    'dropped',
    (t) =>
      t.mock.method(
        VfsCore.prototype,
        'displace',
        function (this: VfsCore, state: InodeState, error: FsError) {
          this.dropUnflushed(state, error);
        },
      ),
  ],
  'data is stored without its lock': [
    'overwritten',
    (t) => t.mock.method(VfsCore.prototype, 'displace', () => undefined),
  ],
};

describe('outages of a mount, in a simulation with the real limits', () => {
  it('are a pause, or leave conflict copies and errors', async () => {
    const total: Counts = {};
    for (let seed = 1; seed <= 12; seed++) {
      const { violation, counts } = await run(seed);
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
      addCounts(total, counts);
    }
    for (const [name] of OUTAGES.totals) assert.ok(total[name], name);
  });

  for (const [name, [check, plant]] of Object.entries(MISTAKES)) {
    it(`are checked so that it is noticed if ${name}`, async (t) => {
      plant(t);
      await searchSeed(t, 100, async (seed) => (await run(seed)).violation?.check === check);
    });
  }
});
