import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BlockId } from '../../../src/base/ids.ts';
import { BLOCK_LEAF_BYTES, BLOCK_SIZE_BYTES_MAX } from '../../../src/base/limits.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { BlockClient } from '../../../src/client/blocks/block-client.ts';
import { HEDGE_DELAY_MS_DEFAULT } from '../../../src/client/limits.ts';
import type { BlockRequest } from '../../../src/gen/ringfs/v1/block.ts';
import type { BlockPlace } from '../../../src/ports/block-store.ts';
import { BlockCluster } from '../../support/blocks/block-cluster.ts';
import type { MemoryBlockStore } from '../../support/blocks/memory-block-store.ts';
import { compressibleBlock, type TestBlock, testBlock } from '../../support/blocks/test-blocks.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

const NAMES = ['a', 'b', 'c'];
/** The client runs on the machine of this node. */
const HERE = 'b';
const MINUTE_MS = 60_000;

/** Three nodes, and a client that can read the files of one of them. */
class Rig {
  readonly cluster = new BlockCluster();
  readonly client: BlockClient;
  readonly #asked: string[] = [];
  opened = 0;
  closed = 0;
  here = [HERE];
  losesLocates = false;
  diskHangs = false;

  constructor() {
    const { timers, network, nodes } = this.cluster;
    this.client = new BlockClient(
      {
        connector: network.connector('client'),
        timers,
        random: seededRandom(1),
        logger: new RecordingLogger(),
        nodes: async () => NAMES.map((name) => `${name}:1`),
        seenIndex: () => 5,
        openStoreFiles: async ({ directory }) => {
          if (!this.here.includes(directory)) return undefined;
          this.opened++;
          const reader = nodes.get(directory)!.store.reader();
          const close = async (): Promise<void> => {
            this.closed++;
          };
          const get: typeof reader.get = (...call) =>
            this.diskHangs ? new Promise(() => undefined) : reader.get(...call);
          return { ...reader, get, close };
        },
      },
      { clientName: 'client', clusterId: 'test', cacheBytes: 0 },
    );
    network.onDeliver = ({ from, to, kind, body }) => {
      if (from !== 'client' || kind !== 'request') return true;
      if (body.$case === 'locate' && this.losesLocates) return false;
      if (body.$case === 'locate') this.#asked.push(`locate ${to.slice(0, 1)}`);
      if (body.$case !== 'get') return true;
      const isPlace = (body as Extract<BlockRequest['body'], { $case: 'get' }>).value.place === true;
      this.#asked.push(`${isPlace ? 'place' : 'content'} ${to.slice(0, 1)}`);
      return true;
    };
  }

  static async make(...blocks: TestBlock[]): Promise<Rig> {
    const rig = new Rig();
    rig.cluster.start(...NAMES);
    await rig.cluster.untilRing(NAMES);
    for (const block of blocks) await rig.cluster.put('a', block);
    await rig.cluster.timers.advance(100);
    return rig;
  }

  /** The client learns of the files when it talks to their node for the first time. */
  async findFiles(): Promise<void> {
    for (let seed = 100; this.opened === 0; seed++) {
      const block = testBlock(seed);
      await this.cluster.put('a', block);
      await this.read(block);
      await this.read(block);
    }
    this.asked();
  }

  get store(): MemoryBlockStore {
    return this.cluster.nodes.get(HERE)!.store;
  }

  async read({ id, data }: TestBlock): Promise<void> {
    const content = await this.cluster.timers.resolve(this.client.get(id));
    assert.ok(Buffer.from(data).equals(content), `content of ${id}`);
  }

  async readPart({ id, data }: TestBlock, offset: number): Promise<void> {
    const content = await this.cluster.timers.resolve(this.client.read(id, { offset, length: 10 }));
    assert.ok(Buffer.from(data.subarray(offset, offset + 10)).equals(content), `${id} at ${offset}`);
  }

  /** The requests for blocks since the last call. */
  asked(): string[] {
    return this.#asked.splice(0);
  }

  async close(): Promise<void> {
    await this.client.close();
    await this.cluster.stop();
  }
}

describe('copies in the files of a node on the same machine', () => {
  const plain = testBlock(1, BLOCK_SIZE_BYTES_MAX);
  const compressed = compressibleBlock(2, 5 * BLOCK_LEAF_BYTES);

  it('are read at one node if there are several, so that the kernel reads ahead in its files', async () => {
    const blocks = Array.from({ length: 40 }, (_, seed) => testBlock(seed));
    const rig = await Rig.make(...blocks);
    rig.here = NAMES;
    // Concurrent reads reach all nodes.
    await rig.cluster.timers.resolve(Promise.all(blocks.slice(0, 20).map(({ id }) => rig.client.get(id))));
    await rig.read(blocks[20]!);
    assert.equal(rig.opened, NAMES.length);
    rig.asked();
    for (const block of blocks.slice(21)) await rig.read(block);
    assert.deepEqual(new Set(rig.asked()), new Set(['place a']));
    await rig.close();
  });

  it('are read there, after the node has told once where they are', async () => {
    const rig = await Rig.make(plain, compressed);
    await rig.findFiles();
    const { localBytes } = rig.client.stats();
    for (const block of [plain, compressed]) {
      await rig.read(block);
      await rig.read(block);
      await rig.readPart(block, 3 * BLOCK_LEAF_BYTES - 5);
      assert.deepEqual(rig.asked(), [`place ${HERE}`]);
    }
    assert.ok(rig.client.stats().localBytes > localBytes + 2 * BLOCK_SIZE_BYTES_MAX);
    await rig.close();
  });

  it('are located with one request if the reader expects them', async () => {
    const blocks = Array.from({ length: 20 }, (_, seed) => testBlock(seed));
    const rig = await Rig.make(...blocks);
    await rig.findFiles();
    rig.client.expect([testBlock(99).id, ...blocks.map(({ id }) => id)]);
    for (const block of blocks) await rig.read(block);
    assert.deepEqual(rig.asked(), [`locate ${HERE}`]);
    await rig.close();
  });

  it('are read without that if the node does not answer it', async () => {
    const rig = await Rig.make(plain, compressed);
    await rig.findFiles();
    rig.losesLocates = true;
    rig.client.expect([plain.id, compressed.id]);
    const startMs = rig.cluster.timers.nowMs();
    await rig.read(plain);
    assert.deepEqual(rig.asked(), [`place ${HERE}`]);
    assert.ok(rig.cluster.timers.nowMs() - startMs < 2 * HEDGE_DELAY_MS_DEFAULT);
    await rig.close();
  });

  it('are found again after the node has moved them', async () => {
    const rig = await Rig.make(plain);
    await rig.findFiles();
    await rig.read(plain);
    rig.store.move(plain.id);
    await rig.readPart(plain, 7);
    assert.deepEqual(rig.asked(), [`place ${HERE}`, `place ${HERE}`]);
    await rig.close();
  });

  it('are read at other nodes if their disk hangs', async () => {
    const rig = await Rig.make(plain, compressed);
    await rig.findFiles();
    for (const block of [plain, compressed]) await rig.read(block);
    rig.diskHangs = true;
    const { timers } = rig.cluster;
    const hungMs = timers.nowMs();
    await rig.read(plain);
    const startMs = timers.nowMs();
    assert.ok(startMs - hungMs < 2_500, `the first read has waited for ${startMs - hungMs} ms`);
    for (const block of [compressed, plain, compressed]) await rig.read(block);
    assert.ok(timers.nowMs() - startMs < HEDGE_DELAY_MS_DEFAULT, 'later reads do not try the disk');
    await rig.close();
  });

  it('are replaced if they are damaged', async () => {
    const rig = await Rig.make(plain);
    await rig.findFiles();
    await rig.read(plain);
    rig.store.corrupt(plain.id, 99);
    await rig.readPart(plain, 90);
    assert.equal(rig.client.stats().copiesCorrupt, 1);
    await rig.cluster.timers.until(() => rig.client.stats().repairs === 1, 10_000, 'a repair');
    assert.ok(Buffer.from(plain.data).equals(rig.store.blocks.get(plain.id)!));
    await rig.close();
  });

  it('are not read at places that no block can have', async () => {
    const rig = await Rig.make(plain);
    await rig.findFiles();
    const { store } = rig;
    const place = store.place.bind(store);
    store.place = async (id: BlockId): Promise<BlockPlace> => ({
      ...(await place(id))!,
      length: 2 ** 32 - 1,
    });
    await rig.read(plain);
    assert.deepEqual(rig.asked(), [`place ${HERE}`, `content ${HERE}`]);
    await rig.close();
  });

  it('have their files closed after a minute, and when the client closes', async () => {
    const rig = await Rig.make(plain);
    await rig.findFiles();
    await rig.read(plain);
    await rig.cluster.timers.advance(MINUTE_MS);
    assert.deepEqual([rig.opened, rig.closed], [1, 1]);
    await rig.read(plain);
    await rig.read(plain);
    assert.equal(rig.opened, 2);
    await rig.close();
    assert.equal(rig.closed, 2);
  });
});
