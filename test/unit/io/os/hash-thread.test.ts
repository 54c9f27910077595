import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { describe, it } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { MIB } from '../../../../src/base/limits.ts';
import { hashBlock } from '../../../../src/content/block-hash.ts';
import { HashThread } from '../../../../src/io/os/hash-thread.ts';

const CONTENT = randomBytes(MIB + 7);
const copy = (): Uint8Array => new Uint8Array(CONTENT);

/** Blocks are hashed in place until the thread runs. */
async function running(): Promise<HashThread> {
  const thread = new HashThread(0);
  for (let data = copy(); ; await setTimeout(20)) {
    await thread.hash(data);
    if (data.length === 0) return thread;
  }
}

describe('the thread that hashes blocks', () => {
  it('answers each block with its own hash and bytes', async () => {
    const thread = await running();
    const offsets = [0, 100, 3_000, MIB / 4, MIB];
    const blocks = await Promise.all(offsets.map((offset) => thread.hash(copy().subarray(offset))));
    for (const [i, { id, data }] of blocks.entries()) {
      const expected = CONTENT.subarray(offsets[i]);
      assert.deepEqual([id, Buffer.compare(data, expected)], [hashBlock(expected).id, 0]);
    }
    thread.stop();
  });

  it('fails the blocks that it has when it ends, and hashes the next ones', async () => {
    const thread = await running();
    const lost = thread.hash(copy());
    thread.stop();
    await assert.rejects(lost, { code: 'io' });
    assert.equal((await thread.hash(copy())).id, hashBlock(CONTENT).id);
    thread.stop();
  });
});
