import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { syncPatiently } from '../../../../mount/devfuse/patient-sync.ts';
import { type ErrnoName, FsError } from '../../../../src/base/errno.ts';
import type { OpContext } from '../../../../src/ports/file-system.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

/** A sync whose attempts each take 30 s, and end with `world.error`. */
function begin() {
  const timers = new VirtualTimers();
  const caller = new AbortController();
  const world = { error: 'ETIMEDOUT' as ErrnoName | undefined, isMounted: true, result: 'waits' };
  const syncfs = async ({ signal }: OpContext): Promise<void> => {
    await timers.sleep(30_000, signal);
    if (world.error !== undefined) throw new FsError(world.error);
  };
  const ctx = { caller: { uid: 0, gid: 0, pid: 1 }, signal: caller.signal };
  void syncPatiently({ syncfs }, ctx, { timers, isMounted: async () => world.isMounted }).then(
    () => Object.assign(world, { result: 'stored' }),
    (error: unknown) => Object.assign(world, { result: (error as FsError).code }),
  );
  const after = (ms: number): Promise<string> => timers.advance(ms).then(() => world.result);
  return { world, caller, after };
}

describe('sync on a hard mount', () => {
  for (const error of [undefined, 'ENOSPC', 'EIO'] as const) {
    it(`outlasts an outage, and then reports ${error ?? 'success'}`, async () => {
      const { world, after } = begin();
      assert.equal(await after(300_000), 'waits');
      world.error = error;
      assert.equal(await after(32_000), error ?? 'stored');
    });
  }

  it('ends with a signal', async () => {
    const { caller, after } = begin();
    await after(100_000);
    caller.abort(new FsError('EINTR'));
    assert.equal(await after(1), 'EINTR');
  });

  it('makes way for an unmount, but not before the usual time limit', async () => {
    const [late, early] = [begin(), begin()];
    await late.after(100_000);
    for (const { world } of [late, early]) world.isMounted = false;
    assert.equal(await late.after(2_000), 'ETIMEDOUT');
    assert.deepEqual([await early.after(29_000), await early.after(3_000)], ['waits', 'ETIMEDOUT']);
  });
});
