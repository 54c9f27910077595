import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Deferred, deferred } from '../../../../src/base/async.ts';
import { fromHex } from '../../../../src/base/bytes.ts';
import { MIB } from '../../../../src/base/limits.ts';
import { hashBlock } from '../../../../src/content/block-hash.ts';
import { PeerDelays } from '../../../../src/content/ring/peer-delays.ts';
import { BLOCK_PUT_BYTES_IN_FLIGHT_MAX } from '../../../../src/server/block/limits.ts';
import { BlockCluster } from '../../../support/blocks/block-cluster.ts';
import type { TestBlock } from '../../../support/blocks/test-blocks.ts';

const NAMES = ['n1', 'n2', 'n3'];
const BLOCK_BYTES = 4 * MIB;
const BUDGET_BLOCKS = BLOCK_PUT_BYTES_IN_FLIGHT_MAX / BLOCK_BYTES;
const DISK_MS = 20;

/** Three owners whose disks write one block at a time. All puts go through n1. */
class Scene {
  readonly cluster = new BlockCluster();
  readonly diskMs = new Map(NAMES.map((name) => [name, DISK_MS]));
  readonly hung = new Map<string, Deferred<void>>();
  readonly blocks: Pick<TestBlock, 'id'>[] = [];

  static async run(work: (scene: Scene) => Promise<void>): Promise<void> {
    const scene = new Scene();
    const { cluster } = scene;
    cluster.start(...NAMES);
    await cluster.untilRing(NAMES);
    await cluster.timers.advance(5_000);
    cluster.tellRegistry();
    for (const name of NAMES) {
      let last: Promise<unknown> = Promise.resolve();
      cluster.node(name).store.beforePut = async () => {
        last = last
          .then(() => scene.hung.get(name)?.promise)
          .then(() => cluster.timers.sleep(scene.diskMs.get(name)!));
        await last;
      };
    }
    try {
      await work(scene);
    } finally {
      for (const hung of scene.hung.values()) hung.resolve();
      await cluster.stop();
    }
  }

  /** Stores blocks one after the other, and resolves with the longest wait. */
  async put(count: number): Promise<number> {
    const { cluster } = this;
    let longestMs = 0;
    for (let i = 0; i < count; i++) {
      const block = hashBlock(new Uint8Array(BLOCK_BYTES).fill(this.blocks.length));
      const value = { blockId: fromHex(block.id), data: block.data, replicate: true };
      const startMs = cluster.timers.nowMs();
      const reply = await cluster.timers.resolve(cluster.node('n1').server.serve({ $case: 'put', value }));
      assert.equal(reply.$case, 'put');
      assert.ok(cluster.holders(block).length >= 2, 'an acknowledged block lacks a majority');
      longestMs = Math.max(longestMs, cluster.timers.nowMs() - startMs);
      this.blocks.push({ id: block.id });
    }
    return longestMs;
  }

  get skipped(): number {
    return this.cluster.node('n1').server.replication.skippedCopies;
  }

  async untilAllCopies(): Promise<void> {
    const has = (name: string): boolean => this.cluster.node(name).store.blocks.size === this.blocks.length;
    await this.cluster.timers.until(() => NAMES.every(has), 180_000, 'all copies');
  }
}

async function passesHungDisk(scene: Scene, name: string): Promise<void> {
  await scene.put(1);
  scene.hung.set(name, deferred());
  const longestMs = await scene.put(BUDGET_BLOCKS + 4);
  assert.ok(longestMs < 1_000, `a put has waited for ${longestMs} ms`);
  assert.ok(scene.skipped >= 4, 'copies pile up');
}

describe('puts beside a slow owner', () => {
  for (const [name, which] of [
    ['n3', 'another owner'],
    ['n1', 'the first owner'],
  ] as const) {
    it(`do not wait for the hung disk of ${which}, and repair makes its copies later`, () =>
      Scene.run(async (scene) => {
        await passesHungDisk(scene, name);
        scene.hung.get(name)!.resolve();
        await scene.untilAllCopies();
      }));
  }

  it('do not wait for the index on a hung disk', () =>
    Scene.run(async (scene) => {
      const { store } = scene.cluster.node('n1');
      const hung = deferred();
      scene.hung.set('n1', hung);
      store.has = (ids) => hung.promise.then(() => ids.map(() => false));
      assert.ok((await scene.put(2)) < 500);
    }));

  it('wait for an owner that is only a little slower, so that it misses no copy', () =>
    Scene.run(async (scene) => {
      scene.diskMs.set('n1', 200).set('n2', 200).set('n3', 800);
      assert.ok((await scene.put(BUDGET_BLOCKS + 8)) > 500);
      assert.equal(scene.skipped, 0);
    }));

  it('use a skipped owner when another one is full, and report the slow one', () =>
    Scene.run(async (scene) => {
      scene.diskMs.set('n3', 1_500);
      while (scene.skipped === 0) await scene.put(1);
      const [n2, n3] = scene.cluster
        .node('n1')
        .server.replication.transfers()
        .sort((a, b) => a.id.localeCompare(b.id));
      assert.deepEqual([n2?.id, n3?.id], ['n2', 'n3']);
      assert.ok(n3!.delayMs! > 5 * n2!.delayMs!);
      scene.cluster.node('n2').store.capacityBytes = 0;
      scene.diskMs.set('n3', 100);
      await scene.put(1);
    }));

  it('keep the majority even if all owners are taken for slow', async (t) => {
    t.mock.method(PeerDelays.prototype, 'isSlow', () => true);
    t.mock.method(PeerDelays.prototype, 'bytesUnderWay', () => BLOCK_PUT_BYTES_IN_FLIGHT_MAX);
    await Scene.run(async (scene) => {
      await scene.put(3);
      assert.ok(scene.skipped >= 2 && scene.skipped <= 3);
    });
  });

  it('planted: a budget that counts the copies of a hung owner is found', async (t) => {
    t.mock.method(PeerDelays.prototype, 'bytesUnderWayAtSlowPeers', () => 0);
    await assert.rejects(
      Scene.run((scene) => passesHungDisk(scene, 'n3')),
      /has waited/,
    );
  });
});
