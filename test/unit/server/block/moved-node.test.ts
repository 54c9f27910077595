import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BlockCluster } from '../../../support/blocks/block-cluster.ts';
import { testBlocks } from '../../../support/blocks/test-blocks.ts';

const NAMES = ['a', 'b', 'c'];
const STEP_MS = 100;

/** Node c has lost its blocks, and starts at another address. */
async function afterMove(seed: number) {
  const cluster = new BlockCluster({ seed });
  cluster.start(...NAMES);
  await cluster.untilRing(NAMES);
  cluster.tellRegistry({ c: { startId: 1 } });
  await cluster.timers.advance(3000);
  const blocks = testBlocks(40);
  for (const block of blocks) await cluster.put((await cluster.owners('a', block))[0]!, block);
  await cluster.timers.advance(STEP_MS);
  await cluster.kill('c');
  await cluster.timers.advance(1000);
  cluster.node('c').store.blocks.clear();
  cluster.move('c');
  cluster.start('c');
  cluster.tellRegistry({ c: { startId: 2 } });
  return { cluster, lacking: () => blocks.filter((block) => cluster.holders(block).length < 3).length };
}

describe('a node that returns empty at another address', () => {
  for (const seed of [1, 2, 3]) {
    it(`stays in the ring although its former address never answers (seed ${seed})`, async () => {
      const { cluster } = await afterMove(seed);
      await cluster.untilRing(NAMES);
      for (let ms = 0; ms < 30_000; ms += STEP_MS) {
        await cluster.timers.advance(STEP_MS);
        for (const name of NAMES) assert.deepEqual(cluster.node(name).server.ringNodes(), NAMES);
      }
      await cluster.stop();
    });

    it(`is reported as in repair until it has all its copies (seed ${seed})`, async () => {
      const { cluster, lacking } = await afterMove(seed);
      const isReported = () => NAMES.some((name) => cluster.node(name).server.ownHealth.repairing);
      assert.equal(lacking(), 40);
      await cluster.timers.until(() => !isReported(), 30_000, 'the end of the repair');
      assert.equal(lacking(), 0);
      await cluster.stop();
    });
  }
});
