import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { fromHex } from '../../../src/base/bytes.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { BlockClient } from '../../../src/client/blocks/block-client.ts';
import { RangeMap } from '../../../src/client/blocks/ring-cache.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import { NODE_IDLE_MS } from '../../../src/content/ring/limits.ts';
import { FakeRing } from '../../support/blocks/fake-ring.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

const NODES = Array.from({ length: 60 }, (_, at) => `n${at}:1`);
const DATA = Buffer.from('content');
const { id: ID } = hashBlock(DATA);

/**
 * The owners lack the block. `others[holder]` has it, and the first five of them are its
 * neighbours.
 */
function rig(holder: number) {
  const timers = new VirtualTimers();
  const ring = new FakeRing(timers, NODES);
  const others = NODES.filter((node) => !ring.owners(fromHex(ID)).includes(node));
  ring.store(others[holder]!, fromHex(ID), DATA);
  const parts = { timers, random: seededRandom(3), logger: new RecordingLogger(), seenIndex: () => 7 };
  const nodes = { nodes: async () => NODES, neighbours: () => others.slice(0, 5) };
  const client = new BlockClient(
    { connector: ring.network.connector('client'), ...parts, ...nodes },
    { clientName: 'test', cacheBytes: 0 },
  );
  const read = async () => assert.ok(DATA.equals(await timers.resolve(client.get(ID))));
  return { timers, ring, client, read };
}

describe('a client of a large ring', () => {
  it('asks the neighbours for a block that its owners lack, and then all nodes', async () => {
    const near = rig(4);
    await near.read();
    assert.ok(near.ring.asked('get').length <= 3 + 5);
    await rig(50).read();
  });

  it('closes the connections that it does not use', async () => {
    const { timers, ring, client, read } = rig(50);
    const hellosOfRead = async (pauseMs: number) => {
      await timers.advance(pauseMs);
      ring.requests.length = 0;
      await read();
      return ring.asked('hello').length;
    };
    await assert.rejects(timers.resolve(client.get(hashBlock(Buffer.of(1)).id)), { code: 'EIO' });
    ring.store(ring.owners(fromHex(ID))[0]!, fromHex(ID), DATA);
    for (let round = 0; round < 4; round++) assert.equal(await hellosOfRead(NODE_IDLE_MS / 2), 0);
    assert.ok((await hellosOfRead(2 * NODE_IDLE_MS)) > 0);
  });

  it('knows the newest range of each key, or none, and loses one range when it has too many', () => {
    const random = seededRandom(1);
    const key = (at: number) => at.toString(16).padStart(2, '0');
    const [ranges, newest] = [new RangeMap(), new Map<number, string>()];
    for (let step = 0; step < 3_000; step++) {
      const [start, length] = [random.below(64), 1 + random.below(step % 50 === 0 ? 64 : 6)];
      ranges.add(key(start), key((start + length) % 64), [`${step}`]);
      for (let at = 1; at <= length; at++) newest.set((start + at) % 64, `${step}`);
      for (const [at, name] of newest) {
        assert.equal(ranges.find(key(at))?.[0] ?? (name === `${step}` ? 'none' : name), name);
      }
      if (step % 7 === 0) ranges.forget(key(random.below(64)));
    }
    const few = new RangeMap(10);
    for (let at = 0; at < 30; at++) few.add(key(at), key(at + 1), []);
    assert.equal(few.size, 10);
  });
});
