import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { toHex } from '../../../../src/base/bytes.ts';
import type { BlockId } from '../../../../src/base/ids.ts';
import { isInIdRange } from '../../../../src/content/id-ranges.ts';
import { digestOf } from '../../../../src/content/range-digests.ts';
import type { BlockNodePool } from '../../../../src/content/ring/block-node-pool.ts';
import type { BlockNodeState } from '../../../../src/gen/ringfs/v1/meta.ts';
import type { IdRange } from '../../../../src/ports/block-store.ts';
import { UnknownRequest } from '../../../../src/ports/rpc.ts';
import { REPAIR_INTERVAL_MS, REPAIR_PAGE_BLOCKS } from '../../../../src/server/block/limits.ts';
import { LocalBlocks } from '../../../../src/server/block/local-blocks.ts';
import { Repair } from '../../../../src/server/block/repair.ts';
import type { RepairComponents } from '../../../../src/server/block/repair-copies.ts';
import { fixedPace } from '../../../support/blocks/fixed-pace.ts';
import { MemoryBlockStore } from '../../../support/blocks/memory-block-store.ts';
import { testBlocks } from '../../../support/blocks/test-blocks.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

/** The ends of four ranges. The first one goes around the end of the identifiers. */
const ENDS = ['1', '5', '9', 'd'].map((digit) => digit.padEnd(64, 'f'));
const rangeOf = (id: string): number =>
  Math.max(
    0,
    ENDS.findIndex((end) => id <= end),
  );
const blocks = testBlocks(8 * REPAIR_PAGE_BLOCKS, 16);
const idsIn = (range: number): BlockId[] =>
  blocks
    .map(({ id }) => id)
    .filter((id) => rangeOf(id) === range)
    .sort();

/** Node `a` after its first walk. `second` has the other owner of each range. */
async function walked() {
  const [timers, logger, store] = [new VirtualTimers(), new RecordingLogger(), new MemoryBlockStore()];
  const second = ['b', 'b', 'b', 'b'];
  const has: Record<string, Set<string>> = { b: new Set(blocks.map(({ id }) => id)), c: new Set() };
  const seen = { asked: new Set<string>(), lost: [] as string[], listed: 0, isOld: false };
  for (const { id, data } of blocks) store.blocks.set(id, data);
  const call: BlockNodePool['call'] = async (address, request) => {
    if (request.$case === 'digests') {
      if (seen.isOld) throw new UnknownRequest();
      const digests = request.value.ranges.map(({ after, until }) => {
        const range = { after: toHex(after) || undefined, until: toHex(until) || undefined } as IdRange;
        const held = [...store.blocks].filter(([id]) => has[address]!.has(id) && isInIdRange(range, id));
        return digestOf(held.map(([id, { length }]) => ({ id, length })));
      });
      return { $case: 'digests', value: { digests } };
    }
    if (request.$case === 'has') {
      const ids = request.value.blockIds.map(toHex);
      for (const id of ids) seen.asked.add(id);
      return { $case: 'has', value: { present: ids.map((id) => has[address]!.has(id)) } };
    }
    assert.ok(request.$case === 'put');
    has[address]!.add(toHex(request.value.blockId));
    return { $case: 'put', value: { durableCopies: 1, existed: false } };
  };
  const lookup = async (key: string): Promise<object> => ({
    owners: ['a', second[rangeOf(key)]].map((nodeId) => ({ nodeId, address: nodeId })),
    rangeStart: ENDS.at(rangeOf(key) - 1),
    rangeEnd: ENDS[rangeOf(key)],
  });
  const list = store.list.bind(store);
  store.list = async (...range) => {
    const page = await list(...range);
    seen.listed += page.length;
    return page;
  };
  const local = new LocalBlocks({ store, logger });
  const [ring, rateLimiter] = [{ lookup, lostNodes: () => seen.lost }, fixedPace(timers, 1e9)];
  const repair = new Repair(
    { ring, pool: { call }, local, rateLimiter, timers, logger } as unknown as RepairComponents,
    { nodeId: 'a', replicas: 2, delayMs: 0 },
  );
  repair.start();
  await timers.advance(5_000);
  assert.equal(seen.asked.size, 0);
  /** The blocks about which other nodes are asked after a change of the ring. */
  const askedAfterChange = async (): Promise<string[]> => {
    seen.asked.clear();
    seen.listed = 0;
    repair.ringChanged();
    await timers.advance(5_000);
    return [...seen.asked].sort();
  };
  return { timers, local, second, has, seen, repair, askedAfterChange };
}

describe('repair after a change of the ring', () => {
  for (const range of [0, 2]) {
    it(`checks only the range ${range}, whose owner has changed`, async () => {
      const { second, has, seen, repair, askedAfterChange } = await walked();
      second[range] = 'c';
      assert.deepEqual(await askedAfterChange(), idsIn(range));
      assert.deepEqual([...has.c!].sort(), idsIn(range));
      assert.deepEqual(await askedAfterChange(), []);
      assert.ok(seen.listed <= ENDS.length + 1, `${seen.listed} were listed`);
      await repair.stop();
    });
  }

  it('brings a node that was away for a moment the blocks that it has missed', async () => {
    const { local, has, repair, askedAfterChange } = await walked();
    const missed = testBlocks(1, 17)[0]!;
    repair.ringChanged();
    await local.put(missed);
    assert.ok((await askedAfterChange()).length < REPAIR_PAGE_BLOCKS / 4);
    assert.ok(has.b!.has(missed.id));
    await repair.stop();
  });

  it('replaces no copy of a node while the registry still hears it', async () => {
    const { timers, second, has, seen, repair, askedAfterChange } = await walked();
    const registry = (alive: boolean): BlockNodeState[] => [{ info: { id: 'b' }, alive } as BlockNodeState];
    repair.setNodes(registry(true));
    [second[1], seen.lost] = ['c', ['b']];
    assert.deepEqual(await askedAfterChange(), []);
    repair.setNodes(registry(false));
    await timers.advance(2_000);
    assert.deepEqual([...has.c!].sort(), idsIn(1));
    await repair.stop();
  });

  it('finds lost copies in its regular walk, also at the ends of the ranges', async () => {
    const { timers, has, seen, repair } = await walked();
    const lost = ENDS.flatMap((_, range) => [idsIn(range)[0]!, idsIn(range).at(-1)!]);
    for (const id of lost) has.b!.delete(id);
    await timers.advance(REPAIR_INTERVAL_MS + 5_000);
    assert.equal(has.b!.size, blocks.length);
    assert.ok(seen.asked.size < blocks.length / 3, `${seen.asked.size} were asked for`);
    await repair.stop();
  });

  it('names all blocks to a node that knows no digests', async () => {
    const { seen, repair, askedAfterChange } = await walked();
    seen.isOld = true;
    assert.equal((await askedAfterChange()).length, blocks.length);
    await repair.stop();
  });

  it('shows its progress while it sends copies', async () => {
    const { timers, second, has, repair } = await walked();
    second[2] = 'c';
    repair.ringChanged();
    await timers.until(() => has.c!.size > REPAIR_PAGE_BLOCKS, 10_000, 'a page of copies');
    const { name, doneBytes, totalBytes } = repair.job()!;
    assert.ok(name === 'repair' && doneBytes > 0.37 * totalBytes && doneBytes < 0.63 * totalBytes);
    await timers.advance(5_000);
    assert.equal(repair.job(), undefined);
    await repair.stop();
  });
});

describe('the digest that a node tells', () => {
  it('proves nothing for a range with a bad copy, or with one that is being dropped', async () => {
    const store = new MemoryBlockStore();
    const local = new LocalBlocks({ store, logger: new RecordingLogger() });
    const [low, high] = testBlocks(2).sort((a, b) => (a.id < b.id ? -1 : 1));
    for (const block of [low!, high!]) await local.put(block);
    const proves = () =>
      Promise.all(
        [{ until: low!.id }, { after: low!.id }].map(
          async (range) => (await local.digest(range)).sum.length > 0,
        ),
      );
    await local.drops.begin([low!.id]);
    assert.deepEqual(await proves(), [false, true]);
    local.drops.end([low!.id]);
    store.blocks.set(high!.id, low!.data);
    assert.equal(await local.verify(high!.id), 'corrupt');
    assert.deepEqual(await proves(), [true, false]);
  });
});
