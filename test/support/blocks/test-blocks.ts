import { defined } from '../../../src/base/assert.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import { decompressed, withCompressed } from '../../../src/content/compressed-block.ts';
import type { BlockStore, HashedBlock } from '../../../src/ports/block-store.ts';

export type TestBlock = HashedBlock;

export function blockIdOf(data: Uint8Array): BlockId {
  return hashBlock(data).id;
}

/** The same seed and length always give the same content. */
export function testBlock(seed: number, length = 1000): TestBlock {
  return hashBlock(seededRandom(seed).bytes(length));
}

/** The same with content that has half as many bytes when it is compressed. */
export function compressibleBlock(seed: number, length = 1000): TestBlock {
  const random = seededRandom(seed);
  const data = new Uint8Array(length);
  for (let at = 0; at < length; at += 200) data.set(random.bytes(Math.min(100, length - at)), at);
  return { ...hashBlock(data), ...withCompressed(data) };
}

/** The content of a block in the store. Undefined if there is no copy. */
export async function contentIn(store: BlockStore, id: BlockId): Promise<Uint8Array | undefined> {
  const stored = await store.get(id);
  return stored && defined(decompressed(stored), 'its content');
}

export function testBlocks(count: number, length = 1000, first = 0): TestBlock[] {
  return Array.from({ length: count }, (_, i) => testBlock(first + i + 1, length));
}
