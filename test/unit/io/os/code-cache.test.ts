import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { CachedScript, type CodeCacheOptions } from '../../../../src/io/os/code-cache.ts';

describe('the cache of bytecode', () => {
  let folder: string;
  let starts = 0;
  beforeEach(() => {
    folder = mkdtempSync(path.join(tmpdir(), 'ringfs-code-cache-'));
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  /** What a process does. Returns whether it had the bytecode. */
  function start(digit: number, options: Partial<CodeCacheOptions> = {}): boolean {
    const all = { folder, isTrusted: () => true, key: String(digit), ...options };
    // Under a name that it knows, V8 would take the code from its memory.
    const cached = new CachedScript(`(() => ${digit})()`, `start-${starts++}`, all);
    assert.equal(cached.script.runInThisContext(), digit);
    cached.save();
    return cached.hit;
  }
  const files = (): string[] => readdirSync(folder).map((name) => path.join(folder, name));

  it('serves the second start, and no other script of the same length', () => {
    assert.deepEqual([start(1), start(1), start(2), start(2), start(1)], [false, true, false, true, true]);
  });

  it('replaces a file that is damaged or cut', () => {
    start(1);
    const [file] = files() as [string];
    const good = readFileSync(file);
    const flipped = Buffer.from(good);
    flipped[good.length >> 1]! ^= 1;
    for (const bytes of [flipped, good.subarray(0, -1), Buffer.alloc(0), Buffer.alloc(good.length)]) {
      writeFileSync(file, bytes);
      assert.deepEqual([start(1), start(1)], [false, true]);
    }
  });

  it('neither reads nor writes a folder that is not trusted', () => {
    start(1);
    const before = files();
    assert.equal(start(1, { isTrusted: () => false }), false);
    start(2, { isTrusted: () => false });
    assert.deepEqual(files(), before);
  });

  it('lets the script run if the folder cannot be made', () => {
    writeFileSync(path.join(folder, 'file'), '');
    const options = { folder: path.join(folder, 'file/cache') };
    assert.deepEqual([start(1, options), start(1, options)], [false, false]);
  });

  it('deletes the oldest files above its limit', () => {
    start(1);
    const [oldest] = files() as [string];
    utimesSync(oldest, 0, 0);
    const options = { folderBytesMax: 2.5 * statSync(oldest).size };
    start(2, options);
    start(3, options);
    assert.deepEqual([start(2), start(3), start(1)], [true, true, false]);
  });
});
