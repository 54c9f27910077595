import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BULK_BYTES_MIN } from '../../../../src/base/limits.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { BlockNodePool } from '../../../../src/content/ring/block-node-pool.ts';
import { NODE_BACKOFF } from '../../../../src/content/ring/limits.ts';
import { BlockErrorCode } from '../../../../src/gen/ringfs/v1/block.ts';
import { FakeRing } from '../../../support/blocks/fake-ring.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const NODE = 'n1:1';
const KEY = new Uint8Array(32);
const hang = new Promise<never>(() => undefined);
const lookup = { $case: 'findOwners', value: { key: KEY, count: 1 } } as const;
const get = { $case: 'get', value: { blockId: KEY } } as const;

/** The pool of another block node, which follows whether the node lives. */
function rig() {
  const timers = new VirtualTimers();
  const ring = new FakeRing(timers, [NODE]);
  ring.store(NODE, KEY, new Uint8Array(1));
  const events: string[] = [];
  const pool = new BlockNodePool(
    {
      connector: ring.network.connector('n2:1'),
      timers,
      random: seededRandom(1),
      logger: new RecordingLogger(),
    },
    {
      name: 'n2:1',
      clusterId: 'c1',
      onDown: (nodeId) => events.push(`down ${nodeId}`),
      onUp: (nodeId) => events.push(`up ${nodeId}`),
    },
  );
  return { timers, ring, pool, events };
}

describe('BlockNodePool', () => {
  it('has one connection for each lane', async () => {
    const { timers, ring, pool, events } = rig();
    for (let i = 0; i < 2; i++) {
      await timers.resolve(pool.call(NODE, lookup));
      await timers.resolve(pool.call(NODE, get, { lane: 'data' }));
    }
    assert.equal(ring.asked('hello').length, 2);
    assert.equal(pool.nodeAt(NODE), NODE);
    assert.deepEqual(events, [`up ${NODE}`]);
    pool.close();
  });

  it('opens a second connection for bulk transfers, and loses none while that fails', async () => {
    const { timers, ring, pool, events } = rig();
    const hellosAfter = async (blockBytes: number, length = 3) => {
      const calls = Array.from({ length }, () => pool.call(NODE, get, { blockBytes }));
      for (const { $case } of await timers.resolve(Promise.all(calls))) assert.equal($case, 'get');
      await timers.advance(100);
      return ring.asked('hello').length;
    };
    assert.equal(await hellosAfter(BULK_BYTES_MIN - 1), 1);
    assert.equal(await hellosAfter(BULK_BYTES_MIN, 1), 1);
    ring.clusterId = 'c2';
    assert.equal(await hellosAfter(BULK_BYTES_MIN), 2);
    ring.clusterId = 'c1';
    await timers.advance(10_000);
    assert.deepEqual([await hellosAfter(BULK_BYTES_MIN), await hellosAfter(BULK_BYTES_MIN)], [3, 3]);
    assert.deepEqual(events, [`up ${NODE}`]);
    pool.close();
  });

  it('ends the calls of a node that stalls, on every lane', async () => {
    const { timers, ring, pool, events } = rig();
    await timers.resolve(pool.call(NODE, lookup));
    await timers.resolve(pool.call(NODE, get, { lane: 'data' }));
    ring.script = () => hang;
    const startMs = timers.nowMs();
    const calls = [pool.call(NODE, lookup), pool.call(NODE, get, { lane: 'data' })];
    const outcomes = await timers.resolve(Promise.allSettled(calls));
    for (const outcome of outcomes) {
      assert.ok(outcome.status === 'rejected' && outcome.reason.code === 'unavailable');
    }
    assert.ok(timers.nowMs() - startMs < 3_000, `${timers.nowMs() - startMs} ms`);
    assert.deepEqual(events, [`up ${NODE}`, `down ${NODE}`]);
    pool.close();
  });

  it('connects again when a connection breaks, and so learns whether the node lives', async () => {
    const { timers, ring, pool, events } = rig();
    await timers.resolve(pool.call(NODE, lookup));
    ring.network.kill(NODE);
    await timers.until(() => events.length === 2, 2_000, 'the node is down');
    assert.deepEqual(events, [`up ${NODE}`, `down ${NODE}`]);
    ring.listen(NODE);
    await assert.rejects(timers.resolve(pool.call(NODE, lookup)), /not reachable a moment ago/);
    pool.heardFrom(NODE);
    await timers.resolve(pool.call(NODE, lookup));
    assert.deepEqual(events.slice(2), [`up ${NODE}`]);
    pool.close();
  });

  it('takes a new connection after a denial, which shows the present key', async () => {
    const { timers, ring, pool } = rig();
    await timers.resolve(pool.call(NODE, lookup));
    const denied = { $case: 'error', value: { code: BlockErrorCode.DENIED, message: 'revoked' } } as const;
    ring.script = () => (ring.asked('hello').length === 1 ? denied : undefined);
    assert.deepEqual(await timers.resolve(pool.call(NODE, lookup)), denied);
    assert.equal((await timers.resolve(pool.call(NODE, lookup))).$case, 'owners');
    pool.close();
  });

  it('refuses a node of another cluster until it has changed', async () => {
    const { timers, ring, pool } = rig();
    ring.clusterId = 'c2';
    for (let i = 0; i < 2; i++) {
      await assert.rejects(timers.resolve(pool.call(NODE, lookup)), { code: 'EIO' });
    }
    assert.equal(ring.asked('hello').length, 1);
    ring.clusterId = 'c1';
    await timers.advance(NODE_BACKOFF.maxMs);
    await timers.resolve(pool.call(NODE, lookup));
    pool.close();
  });
});
