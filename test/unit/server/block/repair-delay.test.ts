import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BlockNodeMode } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { BlockCluster, type BlockClusterOptions } from '../../../support/blocks/block-cluster.ts';
import { testBlocks } from '../../../support/blocks/test-blocks.ts';

const NAMES = ['a', 'b', 'c', 'd', 'e'];
const DELAY_MS = 16_000;
const DEAD = { alive: false };

async function filledRing(options: BlockClusterOptions) {
  const cluster = new BlockCluster({ virtualNodes: 4, ...options });
  cluster.start(...NAMES);
  await cluster.untilRing(NAMES);
  cluster.tellRegistry();
  await cluster.timers.advance(3000);
  const blocks = testBlocks(40);
  for (const block of blocks) await cluster.put((await cluster.owners('a', block))[0]!, block);
  await cluster.timers.advance(100);
  const dead = new Set<string>();
  const living = () => NAMES.filter((name) => !dead.has(name));
  const kill = async (...names: string[]) => {
    for (const name of names) await cluster.kill(name);
    for (const name of names) dead.add(name);
    cluster.tellRegistry(Object.fromEntries([...dead].map((name) => [name, DEAD])), living());
  };
  /** The number of blocks that living nodes have so many times. */
  const withCopies = (copies: number) =>
    blocks.filter((block) => cluster.holders(block).filter((name) => !dead.has(name)).length === copies)
      .length;
  const sum = async (
    of: (info: { underReplicated: number; repair?: { copiedBlocks: number } | undefined }) => number,
  ) => {
    const infos = await cluster.timers.resolve(
      Promise.all(living().map((name) => cluster.node(name).server.info())),
    );
    return infos.reduce((total, info) => total + of(info), 0);
  };
  const lacking = () => sum((info) => info.underReplicated);
  const copied = () => sum((info) => info.repair!.copiedBlocks);
  return { cluster, dead, living, kill, withCopies, lacking, copied };
}

describe('repair with a delay', () => {
  it('copies nothing for a node that restarts, and tells meanwhile what lacks', async () => {
    const { cluster, dead, kill, withCopies, lacking, copied } = await filledRing({
      repairDelayMs: DELAY_MS,
      virtualNodes: 32,
    });
    await kill('b');
    await cluster.timers.advance(DELAY_MS / 2);
    assert.ok(withCopies(2) > 0);
    assert.equal(await lacking(), withCopies(2));
    cluster.start('b');
    dead.clear();
    cluster.tellRegistry();
    await cluster.timers.advance(DELAY_MS);
    assert.deepEqual([withCopies(3), await lacking(), await copied()], [40, 0, 0]);
    await cluster.stop();
  });

  it('copies at once what is down to one copy, and the rest after the delay', async () => {
    const { cluster, kill, withCopies, lacking } = await filledRing({ repairDelayMs: DELAY_MS });
    await kill('b');
    await cluster.timers.advance(DELAY_MS / 2);
    await kill('c');
    assert.ok(withCopies(1) > 0);
    await cluster.timers.advance(DELAY_MS / 4);
    assert.equal(withCopies(1), 0);
    assert.ok(withCopies(2) > 0);
    await cluster.timers.advance(DELAY_MS);
    assert.deepEqual([withCopies(3), await lacking()], [40, 0]);
    await cluster.stop();
  });

  it('does not wait for a node that an operator has removed', async () => {
    const { cluster, living, kill, withCopies } = await filledRing({ repairDelayMs: 100 * DELAY_MS });
    await kill('b');
    await cluster.timers.advance(5_000);
    assert.ok(withCopies(2) > 0);
    cluster.tellRegistry({ b: { ...DEAD, mode: BlockNodeMode.REMOVED } }, living());
    await cluster.timers.advance(10_000);
    assert.equal(withCopies(2), 0);
    await cluster.stop();
  });
});

describe('repair after the loss of two nodes', () => {
  it('begins with the blocks that are down to one copy, at the rate that was set', async () => {
    const { cluster, living, kill, withCopies } = await filledRing({ repairBytesPerSecond: 500 });
    await kill('b', 'c');
    const info = await cluster.timers.resolve(cluster.node('a').server.info());
    assert.ok([500, 2000].includes(info.repair!.bytesPerSecondMax));
    const held = testBlocks(40).map((block) =>
      cluster.holders(block).filter((name) => living().includes(name)),
    );
    const blocks = testBlocks(40).map((block, at) => ({ block, held: held[at]! }));
    assert.ok(withCopies(1) > 0 && withCopies(2) > 0);
    const isCopied = ({ block, held }: (typeof blocks)[number]) =>
      cluster.holders(block).filter((name) => living().includes(name)).length > held.length;
    // Each node has its own order. So only a block whose holders all have a last copy must wait.
    await cluster.timers.until(
      () => {
        const busy = new Set(
          blocks.filter((one) => one.held.length === 1 && !isCopied(one)).map(({ held }) => held[0]),
        );
        const early = blocks.filter(
          (one) => one.held.length === 2 && one.held.every((name) => busy.has(name)),
        );
        assert.deepEqual(early.filter(isCopied), []);
        return withCopies(3) === 40;
      },
      120_000,
      'all copies',
    );
    await cluster.stop();
  });
});
