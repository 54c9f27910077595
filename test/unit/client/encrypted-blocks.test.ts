import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { BlockClient } from '../../../src/client/blocks/block-client.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import { ContentCipher } from '../../../src/content/content-cipher.ts';
import { sealedPackName } from '../../../src/ports/block-service.ts';
import { BlockCluster } from '../../support/blocks/block-cluster.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

const NODES = ['n1', 'n2', 'n3'];
const content = Buffer.alloc(200_000, 'a secret line that nobody else may read\n');

async function withClients(
  use: (cluster: BlockCluster, client: () => BlockClient) => Promise<void>,
): Promise<void> {
  const cluster = new BlockCluster();
  cluster.start(...NODES);
  await cluster.untilRing(NODES);
  await cluster.timers.advance(5_000); // the successor lists settle
  const clients: BlockClient[] = [];
  await use(cluster, () => {
    const client = new BlockClient(
      {
        connector: cluster.network.connector(`client${clients.length}`),
        timers: cluster.timers,
        random: seededRandom(5),
        logger: new RecordingLogger(),
        nodes: async () => [...cluster.nodes.values()].map((node) => node.address),
        seenIndex: () => 7,
        cipher: new ContentCipher(new Uint8Array(32).fill(9)),
      },
      { clientName: 'test', clusterId: 'test' },
    );
    clients.push(client);
    return client;
  });
  for (const client of clients) await client.close();
  await cluster.stop();
}

describe('a client that encrypts', () => {
  it('stores equal content once, and nothing that a node can read', async () => {
    await withClients(async ({ timers, nodes }, client) => {
      const ids = [await timers.resolve(client().put(content)), await timers.resolve(client().put(content))];
      assert.equal(ids[0], ids[1]);
      await timers.advance(1_000);
      for (const { store } of nodes.values()) {
        assert.equal(store.blocks.size, 1);
        for (const [id, data] of store.blocks) {
          // A node can verify the block without the key.
          assert.equal(hashBlock(data).id, id);
          assert.equal(Buffer.from(data).indexOf('secret'), -1);
        }
      }
    });
  });

  it('stores a pack of sealed pieces as it is, and never takes it for an encrypted block', async () => {
    await withClients(async ({ timers, nodes }, client) => {
      const id = await timers.resolve(client().sealing!.putPack(content));
      assert.equal(id, hashBlock(content).id);
      await timers.advance(1_000);
      const [reader, range] = [client(), { offset: 70_000, length: 100 }];
      const wanted = content.subarray(70_000, 70_100);
      assert.ok(wanted.equals(await timers.resolve(reader.read(sealedPackName(id), range))));
      assert.ok(!wanted.equals(await timers.resolve(reader.read(id, range))));
      assert.ok(content.equals(await timers.resolve(reader.get(sealedPackName(id)))));
      for (const { store } of nodes.values()) assert.equal(store.blocks.size, 1);
    });
  });

  it('reads any part, and replaces a copy with a damaged leaf', async () => {
    await withClients(async (cluster, client) => {
      const { timers, nodes } = cluster;
      const id = await timers.resolve(client().put(content));
      await timers.advance(1_000);
      const good = [...nodes.values()].map(({ store }) => Buffer.from(store.blocks.get(id)!));
      assert.equal(good.length, 3);
      for (const [offset, length] of [
        [0, 10],
        [65_530, 20],
        [199_990, 10],
        [0, 200_000],
      ] as const) {
        const part = await timers.resolve(client().read(id, { offset, length }));
        assert.deepEqual(Buffer.from(part), content.subarray(offset, offset + length));
      }
      const reader = client();
      let damaged = '';
      cluster.network.onDeliver = ({ kind, body, to }) => {
        if (kind === 'request' && body.$case === 'get' && damaged === '') {
          damaged = to.split(':')[0]!;
          cluster.node(damaged).store.corrupt(id, 70_000);
        }
        return true;
      };
      const part = await timers.resolve(reader.read(id, { offset: 70_000, length: 100 }));
      assert.deepEqual(Buffer.from(part), content.subarray(70_000, 70_100));
      assert.equal(reader.stats().copiesCorrupt, 1);
      await timers.until(() => reader.stats().repairs === 1, 10_000, 'repair');
      assert.ok(good[0]!.equals(cluster.node(damaged).store.blocks.get(id)!));
    });
  });
});
