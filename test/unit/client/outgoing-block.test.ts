import assert from 'node:assert/strict';
import { it } from 'node:test';
import { OutgoingBlock } from '../../../src/client/blocks/block-put.ts';
import { encodeBlock } from '../../../src/content/block-coding.ts';
import { compressibleBlock } from '../../support/blocks/test-blocks.ts';

it('a put gives only those bytes away that no earlier attempt may still be sending', async () => {
  const { data } = compressibleBlock(1, 100_000);
  const block = new OutgoingBlock(encodeBlock(data), async () => encodeBlock(data));
  const [first, second] = [await block.forAttempt(), await block.forAttempt()];
  assert.deepEqual([first.ownsBytes, second.ownsBytes, second.bytes === first.bytes], [true, false, true]);
  structuredClone(first.bytes, { transfer: [first.bytes.buffer as ArrayBuffer] });
  assert.deepEqual(await block.forAttempt(), encodeBlock(data));
});
