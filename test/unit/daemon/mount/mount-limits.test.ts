import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { driverText, FUSE_NATIVE_LOSES, limitsOfMount } from '../../../../src/daemon/mount/mount-limits.ts';

const USER = { driver: 'devfuse', isRoot: false, allowOther: false } as const;
const DEFAULTS = { allowOther: false, noSuid: true, noDev: true };

describe('the limits of a mount', () => {
  it('are none if it has what was asked for', () => {
    assert.deepEqual(limitsOfMount(DEFAULTS, USER), []);
    assert.deepEqual(limitsOfMount({ ...DEFAULTS, allowOther: true }, { ...USER, allowOther: true }), []);
    assert.deepEqual(limitsOfMount({ ...DEFAULTS, noDev: false }, { ...USER, isRoot: true }), []);
  });

  it('include those of fuse-native, also if it was asked for', () => {
    assert.deepEqual(limitsOfMount({ ...DEFAULTS, allowOther: true }, { ...USER, driver: 'fuse-native' }), [
      FUSE_NATIVE_LOSES,
      'other users have no access: allow_other needs root or the driver devfuse',
    ]);
  });

  it('change the ready line only if there are any', () => {
    for (const none of [undefined, []]) assert.equal(driverText('devfuse', none), 'driver devfuse');
    assert.equal(driverText('devfuse', ['a', 'b']), 'driver devfuse (a; b)');
  });
});
