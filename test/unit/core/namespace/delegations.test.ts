import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { F_UNLCK, F_WRLCK } from '../../../../src/base/posix.ts';
import { rangeMessage } from '../../../../src/core/namespace/locks/ranges.ts';
import type { ApplyOutcome } from '../../../../src/core/namespace/types.ts';
import type { Batch, Change, CommitResult, Delegation, Op } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { collectGarbage } from '../../../support/namespace/collect-garbage.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import { block, mkdir, mkfile, write } from '../../../support/namespace/namespace-ops.ts';

/** A session that has the root directory delegated, and its batches. */
class Holder {
  readonly fs = new NamespaceFixture();
  delegation = this.delegate();
  #sequence = 100;

  delegate(): Delegation {
    const value = { session: this.fs.session, inos: [1] };
    const { granted } = this.fs.machine.apply({ body: { $case: 'delegate', value } });
    return granted!.delegations[0]!;
  }

  revoke(): void {
    const value = { session: this.fs.session };
    this.fs.machine.apply({ body: { $case: 'revokeDelegations', value } });
  }

  batch(...batch: Parameters<Holder['applied']>): CommitResult['body'] {
    return this.applied(...batch).result.body;
  }

  applied(ops: Change['ops'], more: Partial<Batch> = {}, uploadedAt?: number): ApplyOutcome {
    const value: Batch = {
      session: this.fs.session,
      sequence: this.#sequence++,
      ackedBelow: 1,
      after: 0,
      reliesOn: [this.delegation],
      changes: [{ time: { sec: 9, nsec: 0 }, ops, uploadedAt }],
      giveBack: [],
      ...more,
    };
    return this.fs.machine.apply({ body: { $case: 'batch', value } });
  }
}

const APPLIED = { $case: 'batch', value: { lost: false, failures: [] } };
const LOST = { $case: 'batch', value: { lost: true, failures: [] } };

describe('a batch', () => {
  it('is applied while its delegations last', () => {
    const holder = new Holder();
    assert.deepEqual(holder.batch([mkfile(1, 'f')]), APPLIED);
    assert.notEqual(holder.fs.entry(1, 'f'), undefined);
  });

  it('is lost after its delegation has ended, even if the session got a new one', () => {
    const holder = new Holder();
    holder.revoke();
    assert.deepEqual(holder.batch([mkfile(1, 'f')]), LOST);
    const renewed = holder.delegate();
    assert.deepEqual(holder.batch([mkfile(1, 'f')]), LOST);
    assert.equal(holder.fs.entry(1, 'f'), undefined);
    holder.delegation = renewed;
    assert.deepEqual(holder.batch([mkfile(1, 'f')]), APPLIED);
  });

  it('waits for the batch before it', () => {
    const holder = new Holder();
    const [first, second] = [200, 201];
    const later = { sequence: second, after: first };
    assert.equal(holder.batch([mkfile(1, 'd')], later)?.$case, 'outOfOrder');
    assert.deepEqual(holder.batch([mkdir(1, 'e')], { sequence: first }), APPLIED);
    assert.deepEqual(holder.batch([mkfile(1, 'd')], later), APPLIED);
  });

  it('has no effect if blocks are missing, and is applied under the same number later', () => {
    const holder = new Holder();
    const { fs } = holder;
    const f = fs.ino(mkfile(1, 'f'));
    const uploadedAt = fs.machine.index;
    collectGarbage(fs.machine);
    const ops = [mkfile(1, 'g'), write(f, [block(0, 10, 'x')])];
    const place = { sequence: 200, giveBack: [1] };
    assert.equal(holder.batch(ops, place, uploadedAt)?.$case, 'missingBlocks');
    assert.equal(fs.entry(1, 'g'), undefined);
    assert.deepEqual(holder.batch(ops, place, fs.machine.index), APPLIED);
    assert.equal(fs.attr(f).size, 10);
  });

  it('cannot change a directory that is delegated to another session', () => {
    const holder = new Holder();
    const { fs } = holder;
    const d = fs.ino(mkdir(1, 'd'));
    const time = { sec: 1, nsec: 0 };
    const open = { nonce: new Uint8Array(16).fill(1), client: 'other', time };
    const session = fs.machine.apply({ body: { $case: 'openSession', value: open } }).value;
    fs.machine.apply({ body: { $case: 'delegate', value: { session, inos: [d] } } });
    const body = holder.batch([mkfile(d, 'f')]);
    assert.equal(body?.$case === 'batch' && body.value.failures.length, 1);
    assert.equal(fs.entry(d, 'f'), undefined);
  });

  it('tells that a lock was not free, and takes no other lock of that change', () => {
    const holder = new Holder();
    const { fs } = holder;
    const f = fs.ino(mkfile(1, 'f'));
    const lock = (owner: number, at: number, type = F_WRLCK): Op => {
      const range = rangeMessage(BigInt(at), BigInt(at));
      return {
        body: { $case: 'setLock', value: { ino: f, flock: false, owner, range, type, pid: 1, ticket: 0 } },
      };
    };
    assert.deepEqual(holder.batch([lock(1, 0)]), APPLIED);
    const refused = holder.batch([lock(2, 1), lock(2, 0)]);
    assert.equal(refused?.$case === 'batch' && refused.value.failures.length, 1);
    assert.deepEqual(holder.batch([lock(3, 1)]), APPLIED, 'owner 2 has no lock');
  });

  it('grants locks that it releases to requests that wait', () => {
    const holder = new Holder();
    const { fs } = holder;
    const f = fs.ino(mkfile(1, 'f'));
    const range = rangeMessage(0n, 9n);
    const lock = (owner: number, type: number, ticket = 0): Op => ({
      body: { $case: 'setLock', value: { ino: f, flock: false, owner, range, type, pid: 1, ticket } },
    });
    fs.ok(lock(1, F_WRLCK), lock(2, F_WRLCK, 7));
    const { grants } = holder.applied([lock(1, F_UNLCK)]);
    assert.deepEqual(grants, [{ session: fs.session, ino: f, ticket: 7 }]);
  });
});
