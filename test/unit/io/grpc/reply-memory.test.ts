import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { MIB } from '../../../../src/base/limits.ts';
import { blockConnector } from '../../../../src/io/grpc/connectors.ts';
import { GrpcServer } from '../../../../src/io/grpc/server.ts';
import { STREAM_RESERVED_BYTES_MAX } from '../../../../src/io/limits.ts';
import type { Request } from '../../../support/net/block-rpc.ts';
import { slowLink } from '../../../support/net/slow-link.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const BLOCK_BYTES = 4 * MIB;
const BLOCKS_MAX = STREAM_RESERVED_BYTES_MAX / BLOCK_BYTES;
const get: Request = { $case: 'get', value: { blockId: new Uint8Array(32) } };
const PATIENT = { connectTimeoutMs: 60_000 };

/** Every third get fails to read its block first. A freed block is overwritten. */
async function served(t: TestContext) {
  const counts = { asked: 0, made: 0, freed: 0, ended: 0, heldMax: 0 };
  const server = new GrpcServer({ logger: new RecordingLogger() });
  t.after(() => server.close());
  server.addBlock(() => ({
    onRequest: async (_body, _progress, memory) => {
      if (++counts.asked % 3 === 0) {
        await assert.rejects(memory!.produce(BLOCK_BYTES, () => Promise.reject(new Error('no copy'))));
      }
      const data = await memory!
        .produce(BLOCK_BYTES, async () => {
          counts.heldMax = Math.max(counts.heldMax, ++counts.made - counts.freed);
          return Buffer.alloc(BLOCK_BYTES, 7);
        })
        .finally(() => counts.ended++);
      memory!.afterSent(() => {
        counts.freed++;
        data.fill(0);
      });
      return { $case: 'get', value: { data } };
    },
    onClose: () => {},
  }));
  return { counts, port: await server.listen('127.0.0.1:0') };
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await setTimeout(5);
}

describe('the memory of replies', () => {
  it('is bounded for each stream, and is freed only after the last byte', async (t) => {
    const { counts, port } = await served(t);
    const connection = await blockConnector().connect(`127.0.0.1:${port}`, PATIENT);
    t.after(() => connection.close());
    for (const reply of await Promise.all(Array.from({ length: 12 }, () => connection.call(get)))) {
      assert.ok(reply.$case === 'get' && Buffer.alloc(BLOCK_BYTES, 7).equals(reply.value.data));
    }
    await until(() => counts.freed === 12);
    assert.ok(counts.heldMax <= BLOCKS_MAX, `${counts.heldMax} blocks`);
  });

  it('of a slow client delays no other one, and its requests end with its stream', async (t) => {
    const { counts, port } = await served(t);
    const link = await slowLink(port, 100_000);
    t.after(() => link.close());
    const slow = await blockConnector().connect(link.address, PATIENT);
    const calls = Promise.allSettled(Array.from({ length: 12 }, () => slow.call(get)));
    await until(() => counts.asked === 12 && counts.made >= BLOCKS_MAX);
    const fast = await blockConnector().connect(`127.0.0.1:${port}`, PATIENT);
    t.after(() => fast.close());
    assert.equal((await fast.call(get)).$case, 'get');
    assert.equal(counts.made, BLOCKS_MAX + 1);
    link.close();
    await Promise.all([calls, until(() => counts.ended === 13)]);
    assert.equal(counts.freed, 1);
    assert.equal(counts.made, BLOCKS_MAX + 1, 'no block is read for a stream that has ended');
  });
});
