import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BlockId } from '../../../src/base/ids.ts';
import { MIB } from '../../../src/base/limits.ts';
import { BlockCache } from '../../../src/client/blocks/block-cache.ts';

describe('the block cache', () => {
  it('gives its oldest blocks up for unflushed data, but keeps half of its size', () => {
    const ids = [...'abcdefgh'] as BlockId[];
    const cache = new BlockCache(80);
    for (const id of ids) cache.put(id, new Uint8Array(10));
    const keptAfter = (bytes: number): string => {
      cache.makeRoom(bytes);
      return ids.filter((id) => cache.has(id)).join('');
    };
    assert.deepEqual([0, 15, 15, 1000].map(keptAfter), ['abcdefgh', 'cdefgh', 'cdefgh', 'efgh']);
  });

  it('keeps no more tiny blocks than their objects have room in its size', () => {
    const [bytesMax, objectBytes] = [4 * MIB, 400];
    const ids = Array.from({ length: 20_000 }, (_, i) => `${i}` as BlockId);
    const cache = new BlockCache(bytesMax);
    for (const id of ids) cache.put(id, new Uint8Array(64));
    const kept = ids.filter((id) => cache.has(id));
    assert.ok(kept.length > 1_000 && kept.length * objectBytes < bytesMax / 4, `${kept.length} blocks`);
    assert.deepEqual(kept, ids.slice(-kept.length));
  });
});
