import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { REPAIR_GIVES_WAY_MS } from '../../../../src/server/block/limits.ts';
import { RepairRate } from '../../../../src/server/block/repair-rate.ts';
import { BlockCluster } from '../../../support/blocks/block-cluster.ts';
import { testBlocks } from '../../../support/blocks/test-blocks.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

const MIB = 1024 * 1024;
const REPAIR_BYTES_PER_SECOND_BUSY = 16 * MIB;
const REPAIR_BYTES_PER_SECOND_MAX = 64 * MIB;

/** Milliseconds until 64 MiB have been sent in pieces of 4 MiB. */
async function take64(timers: VirtualTimers, limiter: RepairRate): Promise<number> {
  const start = timers.nowMs();
  const { signal } = new AbortController();
  for (let i = 0; i < 16; i++) await timers.resolve(limiter.take(4 * MIB, signal));
  return timers.nowMs() - start;
}

describe('the rate limit of repair', () => {
  it('is lower while clients are served', async () => {
    const timers = new VirtualTimers();
    const limiter = new RepairRate(timers);
    assert.equal(limiter.bytesPerSecond, REPAIR_BYTES_PER_SECOND_MAX);
    // The first piece is sent at once, so the time is that of 15 pieces.
    assert.equal(await take64(timers, limiter), (60 * MIB * 1000) / REPAIR_BYTES_PER_SECOND_MAX);
    await timers.advance(1000);
    limiter.clientServed();
    assert.equal(limiter.bytesPerSecond, REPAIR_BYTES_PER_SECOND_BUSY);
    const abort = new AbortController();
    const both = [limiter.take(4 * MIB, abort.signal), limiter.take(1, abort.signal)];
    const before = timers.nowMs();
    await timers.resolve(Promise.all(both));
    assert.equal(timers.nowMs() - before, (4 * MIB * 1000) / REPAIR_BYTES_PER_SECOND_BUSY);
    await timers.advance(REPAIR_GIVES_WAY_MS);
    assert.equal(limiter.bytesPerSecond, REPAIR_BYTES_PER_SECOND_MAX);
  });

  it('allows no burst after an idle time', async () => {
    const timers = new VirtualTimers();
    const limiter = new RepairRate(timers);
    await timers.advance(60_000);
    assert.equal(await take64(timers, limiter), (60 * MIB * 1000) / REPAIR_BYTES_PER_SECOND_MAX);
  });

  it('ends a wait when repair stops', async () => {
    const timers = new VirtualTimers();
    const limiter = new RepairRate(timers);
    const abort = new AbortController();
    await limiter.take(64 * MIB, abort.signal);
    const waiting = assert.rejects(limiter.take(1, abort.signal), /stopping/);
    abort.abort(new Error('stopping'));
    await waiting;
  });

  it('is lower on a node that serves a client, but not on the nodes that it sends copies to', async () => {
    const cluster = new BlockCluster();
    cluster.start('a', 'b', 'c');
    await cluster.untilRing(['a', 'b', 'c']);
    const [block] = testBlocks(1);
    const rate = async (name: string): Promise<number | undefined> =>
      (await cluster.timers.resolve(cluster.node(name).server.info())).repair?.bytesPerSecondMax;
    await cluster.put('a', block!);
    assert.equal(await rate('a'), REPAIR_BYTES_PER_SECOND_BUSY);
    assert.equal(await rate('b'), REPAIR_BYTES_PER_SECOND_MAX);
    await cluster.get('b', block!);
    assert.equal(await rate('b'), REPAIR_BYTES_PER_SECOND_BUSY);
    await cluster.timers.advance(REPAIR_GIVES_WAY_MS);
    assert.equal(await rate('a'), REPAIR_BYTES_PER_SECOND_MAX);
    await cluster.stop();
  });
});
