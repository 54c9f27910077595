import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BlockCluster } from '../../../support/blocks/block-cluster.ts';
import { Overload } from '../../../support/net/overload.ts';

const NAMES = ['a', 'b', 'c'];

describe('a ring of overloaded nodes', () => {
  for (const seed of [1, 2, 3]) {
    it(`loses no node, and drops a silent one quickly afterwards (seed ${seed})`, async () => {
      const overload = new Overload(seed, 200);
      const cluster = new BlockCluster({ seed, latencyMs: overload.latencyMs });
      cluster.start(...NAMES);
      await cluster.untilRing(NAMES);
      overload.isOn = true;
      for (let step = 0; step < 600; step++) {
        await cluster.timers.advance(200);
        for (const name of NAMES) {
          assert.deepEqual(cluster.node(name).server.ringNodes(), NAMES, `step ${step}`);
        }
      }

      overload.isOn = false;
      await cluster.timers.advance(30_000);
      cluster.network.onDeliver = ({ from, to }) => from !== 'c:1' && to !== 'c:1';
      await cluster.untilRing(['a', 'b'], 6_000);
      await cluster.stop();
    });
  }
});
