import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { NEXT_FILES_UNREAD_MAX } from '../../../src/client/limits.ts';
import { MetaCache } from '../../../src/client/meta/cache/meta-cache.ts';
import { SmallFilePrefetch } from '../../../src/client/meta/cache/small-file-prefetch.ts';
import { fakeAttr } from '../../support/meta/fake-meta.ts';
import { bytes } from '../../support/namespace/namespace-ops.ts';

const DIRECTORY = 2;
const FILES = 3000;
const FIRST = 100;
const LARGE = FIRST + 1500;
const EMPTY = new Uint8Array(0);

/** A cache with a directory of small files. One of them is large, and none has been read. */
function known(): MetaCache {
  const cache = new MetaCache(() => true);
  const attr = fakeAttr(DIRECTORY, { mode: 0o40755, version: 1, dataVersion: 1 });
  const entries = Array.from({ length: FILES }, (_, i) => {
    const ino = FIRST + i;
    const size = ino === LARGE ? 1_000_000 : 100;
    return {
      name: bytes(`f${String(i).padStart(5, '0')}`),
      ino,
      type: 0o100000,
      attr: fakeAttr(ino, { mode: 0o100644, parent: DIRECTORY, size }),
    };
  });
  cache.putPage(cache.token(), DIRECTORY, EMPTY, { entries, end: true, attr, leased: true });
  return cache;
}

describe('the choice of files that come with another one', () => {
  it('covers a directory of several pages, without large files, in few requests', () => {
    const ahead = new SmallFilePrefetch(known());
    const seen = new Set<number>();
    let requests = 0;
    for (let ino = FIRST; ino < FIRST + FILES; ino++) {
      if (seen.has(ino)) {
        ahead.used(ino);
        continue;
      }
      requests++;
      for (const next of ahead.next(ino)) seen.add(next);
    }
    assert.ok(!seen.has(LARGE));
    assert.ok(requests < 60, `${requests} requests`);
  });

  it('begins with the second file of a directory', () => {
    const ahead = new SmallFilePrefetch(known());
    assert.deepEqual(ahead.next(FIRST), []);
    assert.ok(ahead.next(FIRST + 7).length > 0);
  });

  it('begins late if the directory is listed after its first files were read', (t) => {
    const cache = known();
    const ahead = new SmallFilePrefetch(cache);
    const page = t.mock.method(cache, 'page', () => undefined);
    for (const ino of [FIRST, FIRST + 1]) assert.deepEqual(ahead.next(ino), []);
    page.mock.restore();
    assert.ok(ahead.next(FIRST + 2).length > 0);
  });

  it('ends while too many chosen files are not read', () => {
    const ahead = new SmallFilePrefetch(known());
    const chosen: number[] = [];
    for (let i = 0; i < 100; i++) chosen.push(...ahead.next(FIRST + 2000 + i));
    assert.ok(chosen.length > NEXT_FILES_UNREAD_MAX && chosen.length < 2 * NEXT_FILES_UNREAD_MAX);
    for (const ino of chosen) ahead.used(ino);
    assert.ok(ahead.next(FIRST + 2500).length > 0);
  });
});
