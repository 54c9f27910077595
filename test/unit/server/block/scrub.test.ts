import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BlockId } from '../../../../src/base/ids.ts';
import type { NodeInfo } from '../../../../src/gen/ringfs/v1/block.ts';
import { LocalBlocks } from '../../../../src/server/block/local-blocks.ts';
import { Scrub } from '../../../../src/server/block/scrub.ts';
import { BlockCluster } from '../../../support/blocks/block-cluster.ts';
import { fixedPace } from '../../../support/blocks/fixed-pace.ts';
import { MemoryBlockStore } from '../../../support/blocks/memory-block-store.ts';
import { type TestBlock, testBlocks } from '../../../support/blocks/test-blocks.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const NAMES = ['a', 'b', 'c'];

async function filled(count: number, scrubIntervalMs: number): Promise<[BlockCluster, TestBlock[]]> {
  const cluster = new BlockCluster({ scrubIntervalMs, scrubBytesPerSecond: 100_000 });
  cluster.start(...NAMES);
  await cluster.untilRing(NAMES);
  const blocks = testBlocks(count, 1_000);
  for (const block of blocks) await cluster.put('a', block);
  await cluster.timers.advance(100);
  return [cluster, blocks];
}

const infoOf = (cluster: BlockCluster, name: string): Promise<NodeInfo> =>
  cluster.timers.resolve(cluster.node(name).server.info());

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** A store with 320 blocks, whose pass takes 320 s. `start` makes the scrubber of a new process. */
async function lonely() {
  const [timers, logger, store] = [new VirtualTimers(), new RecordingLogger(), new MemoryBlockStore()];
  timers.skipTurns();
  const blocks = testBlocks(320, 100);
  for (const block of blocks) await store.put(block);
  const reads: BlockId[] = [];
  const get = store.get.bind(store);
  store.get = (id) => {
    reads.push(id);
    return get(id);
  };
  const start = (): Scrub => {
    const [local, repair] = [new LocalBlocks({ store, logger }), { heal: async () => false }];
    const parts = { local, repair, scrubPace: fixedPace(timers, 100), timers, logger, joined: () => true };
    const scrub = new Scrub(parts, { intervalMs: undefined });
    scrub.start();
    return scrub;
  };
  return { timers, store, ids: blocks.map(({ id }) => id), reads, start };
}

describe('the passes of the scrubber', () => {
  it('read in the order of the disk, and end although the process is killed every 100 s', async () => {
    const { timers, store, ids, reads, start } = await lonely();
    let scrub = start();
    while (scrub.status().passes === 0) {
      assert.ok(timers.nowMs() < HOUR_MS + 700_000, 'the pass has not ended');
      const [setPosition, { position }] = [store.setPosition.bind(store), scrub.status()];
      store.setPosition = () => Promise.reject(new Error('killed'));
      await scrub.stop();
      store.setPosition = setPosition;
      scrub = start();
      await timers.advance(0);
      assert.equal(scrub.status().position, position);
      await timers.advance(100_000);
    }
    assert.deepEqual([...new Set(reads)], ids);
    assert.equal(scrub.status().lastPassBlocks, ids.length);
    await scrub.stop();
  });

  it('begin each week, and a restart neither begins nor forgets one', async () => {
    const { timers, ids, reads, start } = await lonely();
    const first = start();
    await timers.advance(HOUR_MS + 160_000);
    assert.ok(Math.abs(first.job()!.remainingMs! - 160_000) < 10_000);
    await timers.advance(HOUR_MS);
    await first.stop();
    await timers.advance(7 * DAY_MS - HOUR_MS / 2 - timers.nowMs());
    const second = start();
    await timers.advance(HOUR_MS);
    assert.equal(second.status().lastPassEndedSec, first.status().lastPassEndedSec);
    assert.deepEqual([reads.length, second.job()], [ids.length, undefined]);
    await timers.advance(HOUR_MS);
    assert.equal(reads.length, 2 * ids.length);
    await second.stop();
  });

  it('are not put off by a clock that was years ahead', async (t) => {
    const { timers, start } = await lonely();
    const ahead = t.mock.method(timers, 'wallTime', () => ({ sec: 4_000_000_000, nsec: 0 }));
    const first = start();
    await timers.advance(0);
    await first.stop();
    ahead.mock.restore();
    const second = start();
    await timers.advance(2 * HOUR_MS);
    assert.equal(second.status().passes, 1);
    await second.stop();
  });

  it('begin anew after a rebuild of the index', async () => {
    const { timers, store, ids, reads, start } = await lonely();
    const scrub = start();
    await timers.advance(HOUR_MS + 100_000);
    const inspect = store.inspect.bind(store);
    store.inspect = async () => {
      store.inspect = inspect;
      reads.length = 0;
      return { lost: [], more: false, unread: true };
    };
    await timers.advance(HOUR_MS);
    assert.deepEqual([reads, scrub.status().passes], [ids, 1]);
    await scrub.stop();
  });
});

describe('scrubber', () => {
  it('reports its position, its findings, and its last pass', async () => {
    const [cluster, blocks] = await filled(160, 60_000);
    for (const { id } of blocks.slice(0, 10)) cluster.node('b').store.corrupt(id);
    const status = async (): Promise<NonNullable<NodeInfo['scrub']>> => (await infoOf(cluster, 'b')).scrub!;
    assert.deepEqual([(await status()).running, (await status()).passes], [false, 0]);
    await cluster.timers.advance(60_000 - cluster.timers.nowMs());
    // A block takes 10 ms, and a page has 32 blocks.
    for (let page = 1; page < 5; page++) {
      await cluster.timers.advance(330);
      const { running, position, passBlocks } = await status();
      assert.deepEqual([running, position, passBlocks], [true, page / 5, 32 * page]);
    }
    await cluster.timers.advance(10_000);
    const done = await status();
    assert.deepEqual([done.running, done.passes, done.found, done.healed], [false, 1, 10, 10]);
    assert.deepEqual([done.lastPassBlocks, done.lastPassBad], [160, 10]);
    assert.ok(done.lastPassTookMs >= 1_500 && done.lastPassEndedSec > 1_700_000_000);
    await cluster.stop();
  });

  it('goes on with its pass if an inspection takes longer than their interval', async () => {
    const [cluster] = await filled(40, 60_000);
    const { store } = cluster.node('b');
    const inspect = store.inspect.bind(store);
    store.inspect = (...call) => cluster.timers.sleep(61_000).then(() => inspect(...call));
    await cluster.timers.advance(140_000);
    assert.ok((await infoOf(cluster, 'b')).scrub!.passes > 0);
    await cluster.stop();
  });

  it('keeps a bad copy without a replacement, does not count it, and tries again', async () => {
    const [cluster, [block]] = (await filled(1, 5_000)) as [BlockCluster, [TestBlock]];
    let asked = 0;
    for (const name of NAMES) {
      const { store } = cluster.node(name);
      store.corrupt(block.id);
      const get = store.get.bind(store);
      store.get = (id) => {
        asked++;
        return get(id);
      };
    }
    await cluster.timers.advance(20_000);
    for (const name of NAMES) {
      const { badCopies, corruptFound, scrub } = await infoOf(cluster, name);
      assert.deepEqual([badCopies, corruptFound, scrub?.found, scrub?.healed], [1, 1, 1, 0], name);
      assert.ok(cluster.node(name).store.blocks.has(block.id));
      const has = await cluster.call(name, {
        $case: 'has',
        value: { blockIds: [Buffer.from(block.id, 'hex')] },
      });
      assert.ok(has.$case === 'has' && has.value.present[0] === false);
    }
    // Nodes without a good copy do not keep asking each other.
    const before = asked;
    await cluster.timers.advance(30_000);
    assert.ok(asked - before < 20, `${asked - before} requests for the block`);
    // One disk can be read again, so one copy is good.
    cluster.node('c').store.blocks.set(block.id, block.data);
    await cluster.timers.advance(180_000);
    for (const name of NAMES) {
      assert.deepEqual(cluster.node(name).store.blocks.get(block.id), block.data, name);
      const { badCopies, scrub } = await infoOf(cluster, name);
      assert.deepEqual([badCopies, scrub?.found, scrub?.healed], [0, 1, 1], name);
    }
    await cluster.stop();
  });

  it('fetches blocks that the store has lost, without waiting for a pass', async () => {
    const [cluster, blocks] = await filled(5, 3_600_000);
    const { store } = cluster.node('a');
    for (const { id } of blocks) store.blocks.set(id, new Uint8Array(3));
    store.lost = blocks.map(({ id }) => id);
    await cluster.timers.advance(61_000);
    for (const { id, data } of blocks) assert.deepEqual(store.blocks.get(id), data);
    const { scrub, corruptFound } = await infoOf(cluster, 'a');
    assert.deepEqual([scrub?.passes, scrub?.found, scrub?.healed, corruptFound], [0, 5, 5, 5]);
    await cluster.stop();
  });
});
