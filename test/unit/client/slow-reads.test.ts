import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { fromHex } from '../../../src/base/bytes.ts';
import { BLOCK_LEAF_BYTES } from '../../../src/base/limits.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { BlockClient, type BlockClientComponents } from '../../../src/client/blocks/block-client.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import type { LeafCache } from '../../../src/ports/leaf-cache.ts';
import { FakeRing } from '../../support/blocks/fake-ring.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

const NODE = 'n1:1';
const TIMEOUT_MS = 3_000;
const STEP_MS = 100;

/** One block is fetched at a time. It takes three timeouts, and its bytes keep moving. */
function slowLink(more: Partial<BlockClientComponents> = {}) {
  const timers = new VirtualTimers();
  const ring = new FakeRing(timers, [NODE], 1);
  const client = new BlockClient(
    {
      connector: ring.network.connector('client'),
      timers,
      random: seededRandom(1),
      logger: new RecordingLogger(),
      nodes: async () => [NODE],
      seenIndex: () => 1,
      ...more,
    },
    { clientName: 'test', replicas: 1, operationTimeoutMs: TIMEOUT_MS, concurrency: 1 },
  );
  const send = async (data: Uint8Array, progress?: () => void) => {
    for (let ms = 0; ms < 3 * TIMEOUT_MS; ms += STEP_MS) await timers.sleep(STEP_MS).then(progress);
    return { $case: 'get' as const, value: { data } };
  };
  ring.script = (body, _, progress) =>
    body.$case === 'get' ? send(ring.block(NODE, body.value.blockId)!, progress) : undefined;
  const stored = (byte: number) => {
    const block = hashBlock(new Uint8Array(BLOCK_LEAF_BYTES).fill(byte));
    ring.store(NODE, fromHex(block.id), block.data);
    return block;
  };
  return { timers, client, stored };
}

describe('a read of a block over a slow link', () => {
  it('waits for longer than its timeout while the block arrives', async () => {
    const { timers, client, stored } = slowLink();
    const { id, data } = stored(1);
    assert.deepEqual(await timers.resolve(client.get(id)), data);
    await client.close();
  });

  it('does so for a part, and for a block that is fetched ahead', async () => {
    const { timers, client, stored } = slowLink();
    const range = { offset: 5, length: 1 };
    assert.deepEqual(await timers.resolve(client.read(stored(1).id, range)), Uint8Array.of(1));
    const { id } = stored(2);
    void client.prefetch(id);
    assert.deepEqual(await timers.resolve(client.read(id, range)), Uint8Array.of(2));
    await client.close();
  });

  it('may wait in the queue while other blocks arrive', async () => {
    const { timers, client, stored } = slowLink();
    const blocks = [1, 2, 3].map(stored);
    const contents = await timers.resolve(Promise.all(blocks.map(({ id }) => client.get(id))));
    assert.deepEqual(
      contents,
      blocks.map(({ data }) => data),
    );
    await client.close();
  });

  it('times out if its own block does not move, although another one does', async () => {
    const read: LeafCache['read'] = (id) =>
      id === stuck.id ? new Promise(() => undefined) : Promise.resolve(undefined);
    const leafCache = { read, write: () => undefined } as unknown as LeafCache;
    const { timers, client, stored } = slowLink({ leafCache });
    const [stuck, moving] = [stored(1), stored(2)];
    const fetched = client.prefetch(moving.id);
    const startMs = timers.nowMs();
    await assert.rejects(timers.resolve(client.get(stuck.id)), { code: 'ETIMEDOUT' });
    assert.equal(timers.nowMs() - startMs, TIMEOUT_MS);
    await timers.resolve(fetched);
    await client.close();
  });
});
