import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type CacheToken, MetaCache } from '../../../src/client/meta/cache/meta-cache.ts';
import type { AnsweredChangeSet } from '../../../src/core/namespace/change-set.ts';
import type { Attr, ContentEdit, Edits, EntryEdit, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { fakeAttr } from '../../support/meta/fake-meta.ts';
import { bytes, link, mkdir, rename, rmdir, setAttr, unlink } from '../../support/namespace/namespace-ops.ts';

const DIR = 1;
const FILE = 7;
const EMPTY = new Uint8Array(0);
const dir = (dataVersion: number): Attr =>
  fakeAttr(DIR, { mode: 0o40755, version: dataVersion, dataVersion });
const file = (version: number, dataVersion = version): Attr => fakeAttr(FILE, { version, dataVersion });

/**
 * A cache with the complete directory 1 at data version 10. The directory has one entry: `f` is
 * inode 7.
 */
function known(options = {}): MetaCache {
  const cache = new MetaCache(() => true, options);
  const entries = [{ name: bytes('f'), ino: FILE, type: 0o100000, attr: file(5) }];
  cache.putPage(cache.token(), DIR, EMPTY, { entries, end: true, attr: dir(10), leased: true });
  return cache;
}

/** Inodes with their earlier versions, and the edits of their commit. */
function changed(inodes: [Attr, number][], edits: Partial<Edits> = {}): AnsweredChangeSet {
  return {
    inodes: inodes.map(([attr, previous]) => ({
      attr,
      previousVersion: previous,
      previousDataVersion: Math.min(previous, attr.dataVersion),
      removed: false,
    })),
    edits: { entries: [], content: [], xattrs: [], ...edits },
  };
}

/** The name leads to `ino` afterwards. Without one, it is removed. */
const entry = (name: string, ino?: number, parent = DIR): EntryEdit => ({
  parent,
  name: bytes(name),
  after: ino === undefined ? undefined : { ino, type: 0o100000, since: 11 },
});

const names = (cache: MetaCache): string[] | undefined =>
  cache.page(DIR, EMPTY, 100, false)?.entries.map((e) => Buffer.from(e.name).toString());

describe('the cache of leased metadata', () => {
  it('does not take the file of a commit from a listing that is older than its directory', () => {
    const cache = new MetaCache(() => true, {});
    const token = cache.token();
    cache.apply(
      changed(
        [
          [dir(11), 10],
          [file(1), 0],
        ],
        { entries: [entry('f', FILE)] },
      ),
      token,
    );
    cache.putPage(token, DIR, EMPTY, { entries: [], end: true, attr: dir(10), leased: true });
    assert.ok(cache.attr(FILE));
    cache.changing([unlink(DIR, 'f')]);
    assert.equal(cache.attr(FILE), undefined);
  });

  it('tells whether it has dropped an inode since a token, also if it has the inode again', () => {
    const cache = known();
    const token = cache.token();
    cache.recall([{ ino: FILE, version: 0, dataChanged: false, removed: false }]);
    cache.putAttr(cache.token(), { attr: file(5), leased: true });
    assert.deepEqual([cache.hasKept([DIR], token), cache.hasKept([DIR, FILE], token)], [true, false]);
    cache.reset();
    assert.equal(cache.hasKept([], token), false);
  });

  it('drops a reply that was requested under an earlier lease', () => {
    const cache = known();
    const token = cache.token();
    cache.reset();
    cache.putAttr(token, { attr: file(5), leased: true });
    assert.equal(cache.attr(FILE), undefined);
  });

  it('drops a reply without a lease', () => {
    const cache = new MetaCache(() => true);
    cache.putAttr(cache.token(), { attr: file(5), leased: false });
    assert.equal(cache.attr(FILE), undefined);
  });

  it('keeps delegated inodes when the lease ends, until their delegation ends too', () => {
    let held = true;
    const cache = new MetaCache(() => held);
    const entries = [{ name: bytes('f'), ino: FILE, type: 0o100000, attr: file(5) }];
    cache.putPage(cache.token(), DIR, EMPTY, { entries, end: true, attr: dir(10), leased: true });
    cache.putAttr(cache.token(), { attr: fakeAttr(8, { version: 1 }), leased: true });
    const lose = (): void => {
      held = false;
      cache.resetExcept(({ ino }) => ino !== 8);
      assert.equal(cache.attr(FILE), undefined);
      assert.equal(names(cache), undefined);
    };
    lose();
    held = true;
    assert.equal(cache.attr(8), undefined);
    assert.equal(cache.attr(FILE)?.version, 5);
    assert.deepEqual(names(cache), ['f']);
    lose();
    // Only commits of this client change a delegated inode meanwhile.
    cache.apply(changed([[file(6, 5), 5]]), cache.token());
    cache.apply(changed([[fakeAttr(8, { version: 2 }), 1]]), cache.token());
    held = true;
    assert.equal(cache.attr(8), undefined);
    assert.equal(cache.attr(FILE)?.version, 6);
    assert.deepEqual(names(cache), ['f']);
    cache.dropOutlived();
    assert.equal(names(cache), undefined);
  });

  it('never replaces a newer version by an older one', () => {
    const cache = known();
    cache.putAttr(cache.token(), { attr: file(9), leased: true });
    cache.putAttr(cache.token(), { attr: file(8), leased: true });
    assert.equal(cache.attr(FILE)?.version, 9);
  });

  it('applies its own commits version by version', () => {
    const cache = known();
    cache.apply(changed([[dir(11), 10]], { entries: [entry('g', 8)] }), undefined);
    assert.deepEqual(names(cache), ['f', 'g']);
    cache.apply(changed([[dir(12), 11]], { entries: [entry('f')] }), undefined);
    assert.deepEqual(names(cache), ['g']);
    assert.equal(cache.lookup(DIR, bytes('f')), null);
    cache.apply(changed([[dir(13), 12]], { entries: [entry('g'), entry('h', 8)] }), undefined);
    assert.deepEqual(names(cache), ['h']);
  });

  it('takes a moved file from the answer, because its old name may have another file by then', () => {
    const cache = known();
    const other = (dataVersion: number): Attr => ({ ...dir(dataVersion), ino: 2 });
    const entries = [{ name: bytes('f'), ino: 9, type: 0o100000, attr: undefined }];
    cache.putPage(cache.token(), 2, EMPTY, { entries, end: true, attr: other(22), leased: true });
    const edits = { entries: [entry('f', undefined, 2), entry('g', 8)] };
    cache.apply(
      changed(
        [
          [other(21), 20],
          [dir(11), 10],
        ],
        edits,
      ),
      undefined,
    );
    assert.equal(cache.entry(DIR, bytes('g'))?.ino, 8);
    assert.equal(cache.entry(2, bytes('f'))?.ino, 9);
  });

  it('drops the entries of a directory when a version is missing', () => {
    const cache = known();
    cache.apply(changed([[dir(12), 11]], { entries: [entry('g', 8)] }), undefined);
    assert.equal(names(cache), undefined);
    assert.equal(cache.lookup(DIR, bytes('g')), undefined);
  });

  it('ignores versions that it already has', () => {
    const cache = known();
    cache.apply(changed([[dir(10), 9]], { entries: [entry('f')] }), undefined);
    assert.deepEqual(names(cache), ['f']);
  });

  it('adds inodes from the answer to a commit that was sent once, but not from a late answer', () => {
    const cache = known();
    const made = fakeAttr(8, { version: 11, dataVersion: 11 });
    cache.apply(changed([[made, 3]]), undefined);
    assert.equal(cache.attr(8), undefined);
    cache.apply(changed([[made, 3]]), cache.token());
    assert.equal(cache.attr(8)?.version, 11);
    const before = cache.token();
    cache.recall([{ ino: 8, version: 12, dataChanged: true, removed: false }]);
    cache.apply(changed([[made, 3]]), before);
    assert.equal(cache.attr(8), undefined);
  });

  it('gives no answer about objects that a commit in progress may change', () => {
    const cache = known();
    const done = cache.changing([unlink(DIR, 'f')]);
    assert.equal(cache.attr(FILE), undefined);
    assert.equal(cache.lookup(DIR, bytes('other')), undefined);
    assert.equal(names(cache), undefined);
    const again = cache.changing([unlink(DIR, 'f')]);
    done();
    assert.equal(cache.attr(FILE), undefined);
    again();
    assert.equal(cache.attr(FILE)?.version, 5);
    assert.deepEqual(names(cache), ['f']);
  });

  it('gives no answer while a commit in progress may change unknown inodes', () => {
    const cache = known();
    cache.recall([{ ino: DIR, version: 0, dataChanged: false, removed: false }]);
    const done = cache.changing([unlink(DIR, 'f')]);
    assert.equal(cache.attr(FILE), undefined);
    done();
    assert.equal(cache.attr(FILE)?.version, 5);
  });

  const DOUBTS: Record<string, (cache: MetaCache) => void> = {
    'is recalled': (cache) => cache.recall([{ ino: DIR, version: 11, dataChanged: true, removed: false }]),
    'has lost its lease': (cache) => cache.reset(),
  };
  for (const [what, doubt] of Object.entries(DOUBTS)) {
    it(`gives no answer if the directory of an unlink in progress ${what}: the name may have another file`, () => {
      const cache = known();
      const done = cache.changing([unlink(DIR, 'f')]);
      doubt(cache);
      cache.putAttr(cache.token(), { attr: fakeAttr(8, { version: 1 }), leased: true });
      assert.equal(cache.attr(8), undefined);
      done();
      assert.equal(cache.attr(8)?.version, 1);
    });
  }

  it('gives no answer if a later commit may overtake one in progress, and give its name to another inode', () => {
    const OTHER = 8;
    const isKnown = (first: Op, later: Op): boolean => {
      const cache = known();
      cache.putAttr(cache.token(), { attr: fakeAttr(OTHER, { version: 1 }), leased: true });
      const done = cache.changing([first]);
      cache.changing([later])();
      const attr = cache.attr(OTHER);
      done();
      assert.equal(cache.attr(OTHER)?.version, 1);
      return attr !== undefined;
    };
    for (const first of [
      unlink(DIR, 'n'),
      rmdir(DIR, 'n'),
      rename(DIR, 'f', DIR, 'n'),
      rename(DIR, 'n', DIR, 'x'),
    ]) {
      for (const later of [mkdir(DIR, 'n'), link(OTHER, DIR, 'n'), rename(DIR, 'y', DIR, 'n')]) {
        assert.equal(isKnown(first, later), false, `${later.body?.$case} behind ${first.body?.$case}`);
      }
      assert.equal(isKnown(first, mkdir(DIR, 'other')), true);
    }
  });

  it('follows the writes of this client in the layouts that it knows, or that they replace', () => {
    const cache = known();
    const extent = {
      offset: 0,
      length: 2,
      blockId: EMPTY,
      blockOffset: 0,
      blockLength: 0,
      inline: bytes('hi'),
      packable: undefined,
      sealed: undefined,
    };
    const commit = (edit: Partial<ContentEdit>, from: number, version: number, token?: CacheToken): void => {
      const none = { replacesAll: false, holeFrom: 0, holeTo: 0, extents: [], leftOut: false };
      const content = [{ ino: FILE, version, ...none, ...edit }];
      cache.apply(changed([[file(version), from]], { content }), token);
    };
    commit({ extents: [extent] }, 5, 11);
    assert.equal(cache.layout(FILE, 0, 1), undefined, 'the earlier content is unknown');
    commit({ replacesAll: true }, 11, 12);
    cache.putLayout(cache.token(), 0, 1, { chunks: [], attr: file(12), leased: true, nextFiles: [] });
    assert.deepEqual(cache.layout(FILE, 0, 1)?.chunks, []);
    assert.equal(cache.layout(FILE, 1, 1), undefined);
    commit({ replacesAll: true }, 12, 13);
    assert.deepEqual(cache.layout(FILE, 5, 1)?.chunks, [], 'the whole content is gone');
    commit({ extents: [extent] }, 13, 14);
    assert.deepEqual(cache.layout(FILE, 0, 2)?.chunks, [
      { ino: FILE, index: 0, version: 14, extents: [extent] },
    ]);
    commit({ extents: [{ ...extent, offset: 3 }] }, 14, 15);
    assert.deepEqual(cache.layout(FILE, 0, 1)?.chunks[0]?.extents, [extent, { ...extent, offset: 3 }]);
    const forget = (): void => cache.recall([{ ino: FILE, version: 0, dataChanged: false, removed: false }]);
    forget();
    commit({ replacesAll: true, extents: [extent] }, 15, 16, cache.token());
    assert.deepEqual(cache.layout(FILE, 0, 1)?.chunks[0]?.extents, [extent], 'every byte is new');
    forget();
    commit({ extents: [extent] }, 16, 17, cache.token());
    assert.equal(cache.layout(FILE, 0, 1), undefined, 'the last byte is an old one');
  });

  it('has the chunks of a data version while a commit of the file is in flight', () => {
    const cache = known();
    cache.putLayout(cache.token(), 0, 1, { chunks: [], attr: file(5), leased: true, nextFiles: [] });
    cache.changing([setAttr(FILE, { size: 0 })]);
    assert.equal(cache.layout(FILE, 0, 1), undefined);
    assert.deepEqual(cache.chunksOf(file(5), 0, 1), []);
    assert.equal(cache.chunksOf(file(6), 0, 1), undefined);
  });

  it('stays within its limits', () => {
    const cache = new MetaCache(() => true, { attrsMax: 10, dentriesMax: 100, extentsMax: 50 });
    for (let i = 1; i <= 1_000; i++) {
      const attr = fakeAttr(i, { version: i, dataVersion: i });
      const name = bytes(`n${i}`);
      cache.putLookup(cache.token(), i % 50, name, {
        found: true,
        attr,
        parentAttr: fakeAttr(i % 50, { mode: 0o40755 }),
        leased: true,
      });
      cache.putLayout(cache.token(), 0, 4, { chunks: [], attr, leased: true, nextFiles: [] });
    }
    assert.ok(cache.size.attrs <= 10);
    assert.ok(cache.size.dentries <= 100);
    assert.ok(cache.size.extents <= 50);
  });

  it('does not displace an inode to make room for an older state of it', () => {
    const cache = known({ attrsMax: 2 });
    const overtaken = changed([
      [dir(9), 8],
      [file(4), 3],
    ]);
    cache.apply(overtaken, cache.token());
    assert.deepEqual([cache.attr(DIR)?.version, cache.attr(FILE)?.version], [10, 5]);
  });

  for (const [how, lose] of Object.entries({
    'was displaced': (cache: MetaCache) => {
      cache.apply(changed([[file(7), 6]]), cache.token());
      for (const ino of [100, 101]) cache.putAttr(cache.token(), { attr: fakeAttr(ino), leased: true });
    },
    'came in the answer to a repeated commit': (cache: MetaCache) => {
      cache.apply(changed([[file(7), 6]]), undefined);
    },
  })) {
    it(`takes no inode from an overtaken answer if its newer state ${how}`, () => {
      const cache = new MetaCache(() => true, { attrsMax: 2 });
      const token = cache.token();
      const answered = cache.changing([setAttr(FILE, { mode: 0o600 })]);
      lose(cache);
      cache.apply(changed([[file(6), 5]]), token);
      answered();
      assert.equal(cache.attr(FILE), undefined);
    });
  }

  it('refuses old replies even after it has forgotten which inodes were recalled', () => {
    const cache = known();
    const token = cache.token();
    for (let ino = 100; ino < 20_100; ino++) {
      cache.recall([{ ino, version: 1, dataChanged: true, removed: false }]);
    }
    cache.putAttr(token, { attr: fakeAttr(100), leased: true });
    assert.equal(cache.attr(100), undefined);
    cache.putAttr(cache.token(), { attr: fakeAttr(100), leased: true });
    assert.equal(cache.attr(100)?.ino, 100);
  });
});
