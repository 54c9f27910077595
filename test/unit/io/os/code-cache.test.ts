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

  /** What a process does. Returns what it found in the cache. */
  function start(digit: number, options: Partial<CodeCacheOptions> = {}, saves = true): string {
    const all = { folder, isTrusted: () => true, key: String(digit), use: 'a', ...options };
    // Under a name that it knows, V8 would take the code from its memory.
    const cached = new CachedScript(`(() => ${digit})()`, `start-${starts++}`, all);
    assert.equal(cached.script.runInThisContext(), digit);
    if (saves) cached.save();
    return cached.found;
  }
  const files = (): string[] => readdirSync(folder).map((name) => path.join(folder, name));

  it('serves the second start, and no other script of the same length', () => {
    assert.deepEqual(
      [start(1), start(1), start(2), start(2), start(1)],
      ['nothing', 'use', 'nothing', 'use', 'use'],
    );
  });

  it('has the top level for another use, even after a run that was not saved', () => {
    assert.equal(start(1, {}, false), 'nothing');
    assert.deepEqual(
      [start(1), start(1, { use: 'b' }), start(1, { use: 'b' })],
      ['top-level', 'top-level', 'use'],
    );
  });

  it('replaces a file that is damaged or cut', () => {
    start(1);
    const damages: readonly ((good: Buffer) => Uint8Array)[] = [
      (good) => good.map((byte, at) => (at === good.length >> 1 ? byte ^ 1 : byte)),
      (good) => good.subarray(0, -1),
      () => Buffer.alloc(0),
      (good) => Buffer.alloc(good.length),
    ];
    for (const damage of damages) {
      for (const file of files()) writeFileSync(file, damage(readFileSync(file)));
      assert.deepEqual([start(1), start(1), start(1, { use: 'b' }, false)], ['nothing', 'use', 'top-level']);
    }
  });

  it('neither reads nor writes a folder that is not trusted', () => {
    start(1);
    const before = files();
    assert.equal(start(1, { isTrusted: () => false }), 'nothing');
    start(2, { isTrusted: () => false });
    assert.deepEqual(files(), before);
  });

  it('lets the script run if the folder cannot be made', () => {
    writeFileSync(path.join(folder, 'file'), '');
    const options = { folder: path.join(folder, 'file/cache') };
    assert.deepEqual([start(1, options), start(1, options)], ['nothing', 'nothing']);
  });

  it('deletes the least recently used files above its limit', () => {
    start(1, {}, false);
    start(2, {}, false);
    for (const file of files()) utimesSync(file, 0, 0);
    start(1, {}, false);
    start(3, { folderBytesMax: 2.5 * statSync(files()[0]!).size }, false);
    assert.deepEqual([start(1), start(3), start(2)], ['top-level', 'top-level', 'nothing']);
  });
});
