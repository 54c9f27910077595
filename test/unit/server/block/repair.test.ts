import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { toHex } from '../../../../src/base/bytes.ts';
import type { BlockId } from '../../../../src/base/ids.ts';
import type { BlockNodePool } from '../../../../src/content/ring/block-node-pool.ts';
import {
  REPAIR_INTERVAL_MS,
  REPAIR_PAGE_BLOCKS,
  REPAIR_QUEUE_MAX,
} from '../../../../src/server/block/limits.ts';
import { LocalBlocks } from '../../../../src/server/block/local-blocks.ts';
import { Repair } from '../../../../src/server/block/repair.ts';
import type { RepairComponents } from '../../../../src/server/block/repair-copies.ts';
import { fixedPace } from '../../../support/blocks/fixed-pace.ts';
import { MemoryBlockStore } from '../../../support/blocks/memory-block-store.ts';
import { testBlocks } from '../../../support/blocks/test-blocks.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

/** The repair of node `a`. The node `other` is the second owner of all blocks. */
function setUp(bytesPerSecond: number) {
  const [timers, logger, store] = [new VirtualTimers(), new RecordingLogger(), new MemoryBlockStore()];
  const other = { blocks: new Set<string>(), fails: false };
  const call: BlockNodePool['call'] = async (_, request) => {
    if (other.fails || request.$case === 'digests') throw new Error('no answer');
    if (request.$case === 'has') {
      const present = request.value.blockIds.map((id) => other.blocks.has(toHex(id)));
      return { $case: 'has', value: { present } };
    }
    assert.ok(request.$case === 'put');
    other.blocks.add(toHex(request.value.blockId));
    return { $case: 'put', value: { durableCopies: 1, existed: false } };
  };
  const owners = ['a', 'other'].map((nodeId) => ({ nodeId, address: nodeId }));
  const ring = {
    lookup: async () => ({ owners, rangeStart: '0'.repeat(64), rangeEnd: 'f'.repeat(64) }),
    lostNodes: () => [],
  };
  const local = new LocalBlocks({ store, logger });
  const rateLimiter = fixedPace(timers, 4 * bytesPerSecond);
  const repair = new Repair(
    { ring, pool: { call }, local, rateLimiter, timers, logger } as unknown as RepairComponents,
    { nodeId: 'a', replicas: 2, delayMs: 0 },
  );
  repair.start();
  return { timers, store, other, owners, repair };
}

describe('repair', () => {
  it('walks again a minute after a walk that has copied for hours', async () => {
    const { timers, store, other, repair } = setUp(1);
    const blocks = testBlocks(40);
    for (const block of blocks) await store.put(block);
    await timers.until(() => other.blocks.size === blocks.length, 4 * 3_600_000, 'all copies');
    assert.ok(timers.nowMs() > 2 * 3_600_000);
    other.blocks.delete(blocks[0]!.id);
    await timers.until(() => other.blocks.size === blocks.length, 10 * REPAIR_INTERVAL_MS, 'the next walk');
    await repair.stop();
  });

  it('lists no blocks while the ring lacks an owner, and counts them as not handed over', async (t) => {
    const { timers, store, owners, repair } = setUp(1_000_000);
    for (const block of testBlocks(20, 100)) await store.put(block);
    owners.pop();
    const list = t.mock.method(store, 'list');
    repair.setDrain(true, true, 2);
    repair.copiesInDoubt();
    await timers.advance(10_000);
    assert.deepEqual(new Set(list.mock.calls.map((call) => call.arguments[2])), new Set([1]));
    assert.equal(repair.progress().unsettled, true);
    const { done, blocksLeft } = (await repair.drainProgress())!;
    assert.deepEqual([done, blocksLeft], [false, 20]);
    await repair.stop();
  });

  it('retries a limited number of the blocks that an owner has missed, and counts all', async () => {
    const { timers, store, other, repair } = setUp(1e9);
    other.fails = true;
    await timers.advance(3_000);
    // No further walk is due in this test, so only the retries look blocks up.
    let [puts, retried] = [0, 0];
    const stat = store.stat.bind(store);
    store.stat = (ids) => {
      retried += ids.length;
      return stat(ids);
    };
    const data = new Uint8Array(1);
    for (const count of [REPAIR_QUEUE_MAX, REPAIR_PAGE_BLOCKS]) {
      for (let at = 0; at < count; at++) {
        const id = String(++puts).padStart(64, '0') as BlockId;
        store.blocks.set(id, data);
        repair.missingCopy(id);
      }
      await timers.advance(6_000);
    }
    assert.equal(repair.underReplicated, puts);
    retried = 0;
    await timers.advance(15_000);
    assert.equal(retried, REPAIR_QUEUE_MAX);
    await repair.stop();
  });
});
