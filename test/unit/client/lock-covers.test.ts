import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { escalationFor, isWithin } from '../../../src/client/meta/write-behind/locks/lock-escalation.ts';
import { LOCK_END_MAX, type Lock } from '../../../src/core/namespace/locks/ranges.ts';

const BASE = { session: 0, owner: 1, flock: false, pid: 1, ticket: 0 };
const shared = (first = 0n, last = LOCK_END_MAX): Lock => ({ ...BASE, exclusive: false, first, last });
const exclusive = (first?: bigint, last?: bigint): Lock => ({ ...shared(first, last), exclusive: true });
const ofOther = (lock: Lock): Lock => ({ ...lock, owner: 2 });
const flock = (lock: Lock): Lock => ({ ...lock, flock: true });

describe('covers of locks', () => {
  it('include each byte of a lock of their owner, at least as strongly', () => {
    assert.ok(isWithin([exclusive()], shared(3n, 5n)));
    assert.ok(isWithin([exclusive(0n, 3n), shared(4n, 9n)], shared(2n, 9n)));
    assert.ok(!isWithin([exclusive(0n, 3n), shared(5n, 9n)], shared(2n, 9n)));
    assert.ok(!isWithin([shared()], exclusive(3n, 5n)));
    assert.ok(!isWithin([ofOther(exclusive())], shared()));
    assert.ok(!isWithin([flock(exclusive())], exclusive()));
  });

  it('take the whole file, unless another owner is in the way', () => {
    assert.deepEqual(escalationFor([ofOther(shared(0n, 1n))], shared(3n, 5n)), shared());
    assert.deepEqual(escalationFor([ofOther(shared(0n, 1n))], exclusive(3n, 5n)), exclusive(3n, 5n));
  });

  it('weaken no held lock', () => {
    assert.deepEqual(escalationFor([exclusive(0n, 4n)], shared(3n, 5n)), exclusive());
    assert.equal(escalationFor([exclusive(0n, 4n), ofOther(shared(9n))], shared(3n, 5n)), undefined);
  });

  it('never convert a lock of flock(2), which would release it', () => {
    assert.ok(!isWithin([flock(exclusive())], flock(shared())));
    assert.equal(escalationFor([flock(shared())], flock(exclusive())), undefined);
    assert.equal(escalationFor([flock(exclusive())], flock(shared())), undefined);
  });
});
