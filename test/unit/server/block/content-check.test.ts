import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { fromHex } from '../../../../src/base/bytes.ts';
import { BULK_BYTES_MIN } from '../../../../src/base/limits.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { BlockClient } from '../../../../src/client/blocks/block-client.ts';
import { NO_WORKERS } from '../../../../src/content/block-coding.ts';
import { storedContent } from '../../../../src/content/compressed-block.ts';
import { BlockErrorCode, type PutBlock } from '../../../../src/gen/ringfs/v1/block.ts';
import type { HashedBlock } from '../../../../src/ports/block-store.ts';
import { BlockCluster, errorCode } from '../../../support/blocks/block-cluster.ts';
import { compressibleBlock, testBlock } from '../../../support/blocks/test-blocks.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const BLOCK = testBlock(1, BULK_BYTES_MIN + 5);
const flip = (bytes: Uint8Array): void => void bytes.set([bytes.at(-1)! ^ 1], bytes.length - 1);

/** Nodes that all own each block. */
class Scene {
  readonly cluster: BlockCluster;
  /** The nodes that have hashed a block, in that order. */
  readonly hashedBy: string[] = [];
  /** A put has arrived at a node. The function may change it. */
  onPut: (node: string, put: PutBlock) => void = () => undefined;

  private constructor(replicas: number) {
    this.cluster = new BlockCluster({
      replicas,
      workers: (name) => ({
        ...NO_WORKERS,
        decode: (leaves) => {
          this.hashedBy.push(name);
          return NO_WORKERS.decode(leaves);
        },
      }),
      acceptor: (name, acceptor) => (peer) => {
        const handler = acceptor(peer);
        return {
          onClose: () => handler.onClose(),
          onRequest: (body, progress, memory) => {
            if (body.$case === 'put') this.onPut(name, body.value);
            return handler.onRequest(body, progress, memory);
          },
        };
      },
    });
  }

  static async run(names: string, work: (scene: Scene) => Promise<void>): Promise<void> {
    const scene = new Scene(names.length);
    scene.cluster.start(...names);
    await scene.cluster.untilRing([...names]);
    await work(scene).finally(() => scene.cluster.stop());
  }

  /** Puts `block` through `a`. Resolves with the error, once all copies have ended. */
  async put(block: HashedBlock, change: Partial<PutBlock> = {}): Promise<BlockErrorCode | undefined> {
    const { bytes: data, length } = storedContent(block);
    const value = { blockId: fromHex(block.id), data, length, leafHashes: block.leafHashes, replicate: true };
    const reply = await this.cluster.call('a', { $case: 'put', value: { ...value, ...change } });
    await this.cluster.timers.advance(50);
    return errorCode(reply);
  }

  /** Puts BLOCK with a block client. */
  async putWithClient(): Promise<void> {
    const { network, timers, nodes } = this.cluster;
    const client = new BlockClient(
      {
        connector: network.connector('client'),
        timers,
        random: seededRandom(1),
        logger: new RecordingLogger(),
        nodes: async () => [...nodes.values()].map(({ address }) => address),
        seenIndex: () => 1,
      },
      { clientName: 'test', clusterId: 'test', replicas: nodes.size },
    );
    await timers.resolve(client.put(BLOCK.data)).finally(() => client.close());
  }

  /** For each node with a copy, whether its content and its leaf hashes are right. */
  async copies({ id, data, leafHashes }: HashedBlock): Promise<Record<string, boolean>> {
    const copies: Record<string, boolean> = {};
    for (const { name, store } of this.cluster.nodes.values()) {
      const copy = await store.getLeaves(id, { first: 0, count: 64, withHashes: true });
      if (copy === undefined) continue;
      copies[name] =
        Buffer.compare(copy.data, data) === 0 && Buffer.compare(copy.leafHashes, leafHashes) === 0;
    }
    return copies;
  }
}

describe('the check of a large block', () => {
  it('is left to the other owners', () =>
    Scene.run('abc', async (scene) => {
      for (const block of [BLOCK, compressibleBlock(2, 2 * BULK_BYTES_MIN)]) {
        assert.equal(await scene.put(block), undefined);
        assert.deepEqual(scene.hashedBy.splice(0).sort(), ['b', 'c']);
        assert.deepEqual(await scene.copies(block), { a: true, b: true, c: true });
      }
    }));

  it('costs one hash on two owners for the put of a client', () =>
    Scene.run('ab', async (scene) => {
      await scene.putWithClient();
      assert.equal(scene.hashedBy.length, 1);
      assert.deepEqual(await scene.copies(BLOCK), { a: true, b: true });
    }));

  it('does not make the first owner wait for the disk of the second', () =>
    Scene.run('ab', async (scene) => {
      const { cluster } = scene;
      let holders: string[] = [];
      cluster.node('b').store.beforePut = async () => {
        await cluster.timers.sleep(100);
        holders = cluster.holders(BLOCK);
      };
      assert.equal(await scene.put(BLOCK), undefined);
      assert.deepEqual(holders, ['a']);
    }));

  for (const names of ['a', 'ab', 'abc']) {
    it(`stores no bytes under a wrong name, with the owners ${names}`, () =>
      Scene.run(names, async (scene) => {
        const { data } = testBlock(2, BLOCK.data.length);
        for (const wrong of [data, data.subarray(100)]) {
          assert.equal(await scene.put(BLOCK, { data: wrong }), BlockErrorCode.INVALID);
          assert.deepEqual(await scene.copies(BLOCK), {});
        }
        const lines = JSON.stringify(scene.cluster.node('a').logger.lines);
        assert.doesNotMatch(lines, /an owner did not store/, 'no owner is blamed');
        // The owners now have the block, so it is not sent to them again.
        assert.equal(await scene.put(BLOCK), undefined);
        assert.equal(await scene.put(BLOCK, { data }), BlockErrorCode.INVALID);
        assert.deepEqual(Object.values(await scene.copies(BLOCK)), Array(names.length).fill(true));
      }));
  }

  it('is reported to the sender of a copy only if the content is good', () =>
    Scene.run('a', async ({ cluster }) => {
      const reports: number[] = [];
      for (const [at, { data }] of [testBlock(2, BLOCK.data.length), BLOCK].entries()) {
        const value = { blockId: fromHex(BLOCK.id), data: new Uint8Array(data), replicate: false };
        await cluster.timers.resolve(
          cluster.node('a').server.serve({ $case: 'put', value }, () => reports.push(at)),
        );
      }
      assert.deepEqual(reports, [1]);
    }));

  it('stores no wrong leaf hashes', () =>
    Scene.run('ab', async (scene) => {
      assert.equal(await scene.put(BLOCK, { leafHashes: BLOCK.leafHashes.toReversed() }), undefined);
      assert.deepEqual(await scene.copies(BLOCK), { a: true, b: true });
    }));

  it('is made by the first owner if the other one refuses good content', () =>
    Scene.run('ab', async (scene) => {
      scene.onPut = (node, { data }) => node === 'b' && flip(data);
      assert.equal(await scene.put(BLOCK), BlockErrorCode.NO_QUORUM);
      assert.deepEqual([scene.hashedBy, await scene.copies(BLOCK)], [['b', 'a'], { a: true }]);
    }));
});

describe('a bit that flips in the first owner', () => {
  it('spoils no copy before the block is forwarded, and the client goes to the next owner', () =>
    Scene.run('ab', async (scene) => {
      const firstOwners: string[] = [];
      scene.onPut = (node, { data, replicate }) => replicate && firstOwners.push(node) === 1 && flip(data);
      await scene.putWithClient();
      assert.deepEqual(firstOwners.sort(), ['a', 'b']);
      assert.deepEqual(await scene.copies(BLOCK), { a: true, b: true });
    }));

  it('fails the put with EIO if that happens in each owner', () =>
    Scene.run('ab', async (scene) => {
      scene.onPut = (_, { data, replicate }) => replicate && flip(data);
      await assert.rejects(scene.putWithClient(), { code: 'EIO' });
      assert.deepEqual(await scene.copies(BLOCK), {});
    }));

  it('spoils only its own copy after the check, and the node then finds and replaces it', () =>
    Scene.run('abc', async (scene) => {
      const { cluster } = scene;
      scene.onPut = (_, { data, replicate }) => {
        if (replicate) cluster.node('a').store.beforePut = async () => flip(data);
      };
      assert.equal(await scene.put(BLOCK), undefined);
      assert.deepEqual(await scene.copies(BLOCK), { a: false, b: true, c: true });
      cluster.node('a').store.beforePut = undefined;
      await cluster.call('a', { $case: 'verify', value: { blockIds: [fromHex(BLOCK.id)], heal: true } });
      assert.deepEqual(await scene.copies(BLOCK), { a: true, b: true, c: true });
    }));
});
