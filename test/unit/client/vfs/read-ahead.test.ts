import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { MIB } from '../../../../src/base/limits.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { ReadAhead } from '../../../../src/client/vfs/read-ahead.ts';
import { WindowShare } from '../../../../src/client/vfs/window-share.ts';

const BLOCK = 100;
const alone = (blockBytes: number, blocksMax: number): ReadAhead =>
  new ReadAhead(blockBytes, blocksMax, new WindowShare(64 * blockBytes));

describe('ReadAhead', () => {
  it('ignores a single read of a header', () => {
    assert.equal(alone(BLOCK, 8).observe(0, 10), undefined);
  });

  it('fetches every block ahead of a sequential reader once, in a growing window', () => {
    const readAhead = alone(BLOCK, 8);
    let fetchedTo = 0;
    let widest = 0;
    for (let at = 0; at < 5000; at += 20) {
      const range = readAhead.observe(at, 20);
      if (!range) continue;
      assert.ok(range.from >= fetchedTo, 'no block is fetched twice');
      if (fetchedTo > 0) assert.equal(range.from, Math.max(fetchedTo, at + 20), 'no block is left out');
      fetchedTo = range.to;
      widest = Math.max(widest, range.to - at - 20);
    }
    assert.equal(widest, 8 * BLOCK);
    assert.ok(fetchedTo >= 5000);
  });

  it('fetches an announced range from its first read on, and nothing beyond it', () => {
    const readAhead = alone(BLOCK, 8);
    readAhead.announce({ from: 1050, to: 1700 });
    let fetchedTo = 1050;
    for (let at = 1050; at < 1700; at += 25) {
      const { from = fetchedTo, to = fetchedTo } = readAhead.observe(at, 25) ?? {};
      assert.equal(from, fetchedTo);
      assert.ok(to >= at + 25 && to <= at + 25 + 8 * BLOCK);
      fetchedTo = to;
    }
    assert.equal(fetchedTo, 1700);
  });

  it('fetches at most half as much ahead as a run inside a file has read', () => {
    const readAhead = alone(BLOCK, 8);
    for (let at = 0; at < 1000; at += 20) readAhead.observe(at, 20);
    let widest = 0;
    for (let read = 20; read < 5000; read += 20) {
      const ahead = (readAhead.observe(100_000 + read - 20, 20)?.to ?? 0) - 100_000 - read;
      assert.ok(ahead <= read / 2, `${ahead} ahead of ${read}`);
      widest = Math.max(widest, ahead);
    }
    assert.equal(widest, 8 * BLOCK);
  });

  it('does not fetch the block again in which a run inside a file gets its first window', () => {
    const readAhead = alone(BLOCK, 8);
    const windows = Array.from({ length: 50 }, (_, i) => readAhead.observe(100_010 + 20 * i, 20));
    assert.equal(windows.find((window) => window !== undefined)!.from % BLOCK, 0);
  });

  it('follows each of several threads that share a handle', () => {
    const readAhead = alone(BLOCK, 8);
    const starts = [0, 10_000, 20_000, 30_000];
    const fetchedTo = [...starts];
    for (let at = 0; at < 3000; at += 20) {
      for (const [i, start] of starts.entries()) {
        fetchedTo[i] = readAhead.observe(start + at, 20)?.to ?? fetchedTo[i]!;
      }
    }
    for (const [i, start] of starts.entries()) assert.ok(fetchedTo[i]! > start + 3000 + 3 * BLOCK);
  });

  it('ignores a reader that skips half of a file, until it stops skipping', () => {
    const readAhead = alone(BLOCK, 8);
    for (let at = 0; at < 50_000; at += 40) assert.equal(readAhead.observe(at, 20), undefined);
    const ranges = Array.from({ length: 30 }, (_, i) => readAhead.observe(50_000 + 20 * i, 20));
    assert.ok(ranges.some((range) => range !== undefined));
  });

  for (const others of ['close', 'pause']) {
    it(`shares the room of the cache with other streams, until they ${others}`, () => {
      const share = new WindowShare(16 * BLOCK);
      const streams = Array.from({ length: 8 }, () => new ReadAhead(BLOCK, 8, share));
      const widest = (readers: ReadAhead[], from: number): number => {
        const windows = Array.from({ length: 100 }, (_, i) => from + 20 * i).flatMap((at) =>
          readers.map((reader) => (reader.observe(at, 20)?.to ?? at) - at - 20),
        );
        return Math.max(...windows);
      };
      assert.equal(widest(streams, 0), 2 * BLOCK);
      if (others === 'close') for (const stream of streams.slice(1)) stream.close();
      assert.equal(widest(streams.slice(0, 1), 2000), (others === 'close' ? 8 : 2) * BLOCK);
      assert.equal(widest(streams.slice(0, 1), 4000), 8 * BLOCK);
    });
  }

  it('does not fetch the present block again when the room for a window comes late', () => {
    const share = new WindowShare(2 * BLOCK);
    const streams = Array.from({ length: 3 }, () => new ReadAhead(BLOCK, 8, share));
    for (const stream of streams) stream.observe(0, 1);
    for (const stream of streams) stream.observe(1, 1);
    for (const stream of streams) stream.observe(2, 8);
    const late = streams.at(-1)!;
    for (let at = 10; at < 140; at += 10) assert.equal(late.observe(at, 10), undefined);
    for (const stream of streams.slice(0, -1)) stream.close();
    assert.equal(late.observe(140, 10)?.from, 2 * BLOCK);
  });

  it('treats reordered requests as sequential', () => {
    const readAhead = alone(BLOCK, 8);
    readAhead.observe(20, 20);
    assert.ok(readAhead.observe(0, 20));
  });

  for (const bytes of [4096, 65_536, 262_144]) {
    it(`does not take random reads of ${bytes} bytes that are close by chance for a run`, () => {
      const [readAhead, random] = [alone(4 * MIB, 8), seededRandom(bytes)];
      for (let i = 0; i < 2000; i++) {
        assert.equal(readAhead.observe((1 + random.below((256 * MIB) / bytes)) * bytes, bytes), undefined);
      }
    });
  }

  it('does nothing with a window of zero blocks', () => {
    const readAhead = alone(BLOCK, 0);
    for (let at = 0; at < 1000; at += 20) assert.equal(readAhead.observe(at, 20), undefined);
  });
});
