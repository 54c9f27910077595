import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { READ_AHEAD_ENTRIES_MAX, READDIR_ENTRIES_MAX } from '../../../src/base/limits.ts';
import { MetaCache } from '../../../src/client/meta/cache/meta-cache.ts';
import { LOOKUPS_PER_PAGE } from '../../../src/client/meta/read-ahead/huge-directories.ts';
import { ColdTree } from '../../support/meta/cold-tree.ts';
import { large, ORDERS } from '../../support/meta/large-directory.ts';
import { bytes, mkdir, mkfile, unlink } from '../../support/namespace/namespace-ops.ts';

const PAGES = 4;
const KEPT = 1500;

async function huge() {
  const scene = await large(PAGES * READDIR_ENTRIES_MAX, mkfile, { dentriesPerDirectoryMax: KEPT });
  const { tree, reader, top, lookUp } = scene;
  const add = async (count: number, prefix: string, directory = top) => {
    for (let i = 0; i < count; i++) {
      assert.equal(await reader.lookup(directory, bytes(`${prefix}${i}`)), undefined);
      await reader.commit([mkfile(directory, `${prefix}${i}`)]);
    }
  };
  const remove = async (some: typeof scene.entries) => {
    for (const entry of some) await lookUp([entry]).then(() => reader.commit([unlink(top, entry.name)]));
  };
  const assertReads = async (most: number, work: () => Promise<unknown>) => {
    const before = tree.reads();
    await tree.run(work());
    assert.ok(tree.reads() - before <= most, `${tree.reads() - before} reads`);
  };
  return { ...scene, add, remove, assertReads };
}

describe('in a directory with more names than a client keeps', () => {
  it('its maker goes on without reads, and finds its first names', async () => {
    const { tree, reader, add, assertReads } = await huge();
    const own = (await tree.run(reader.commit([mkdir(ROOT_INO, 'own')]))).results[0]!.ino as Ino;
    await assertReads(3, () => add(2 * KEPT, 'f', own));
    await assert.rejects(tree.run(reader.commit([mkfile(own, 'f1')])), { code: 'EEXIST' });
    assert.ok(await tree.run(reader.lookup(own, bytes('f0'))));
  });

  it('new names pay for one listing, which outlives a change by another client', async () => {
    const { tree, writer, reader, top, add, assertReads } = await huge();
    await assertReads((PAGES + 2) * (LOOKUPS_PER_PAGE + 1), () => add(500, 'x'));
    await tree.run(writer.commit([mkfile(top, 'rival')]));
    await assertReads(5, () => add(500, 'y'));
    assert.ok(await tree.run(reader.lookup(top, bytes('rival'))));
  });

  it('a removal by name needs few reads', async () => {
    const { entries, remove, assertReads } = await huge();
    await assertReads(20, () => remove(ORDERS['by name']!(entries)));
  });

  it('a removal of the names that were listed last needs few reads, by inode too', async () => {
    const { entries, list, remove, assertReads } = await huge();
    await list(false);
    const last = new Set(ORDERS['by name']!(entries).slice(-1000));
    await assertReads(10, () => remove(entries.filter((entry) => last.has(entry))));
  });

  it('a removal in no order takes one round trip for each name', async () => {
    const { tree, entries, remove } = await huge();
    const trips = await tree.roundTrips(remove(entries.slice(0, 300)));
    assert.ok(trips < 330, `${trips} round trips`);
  });

  it('a listing fetches each page once, and from the third on ahead', async () => {
    const { tree, reader, top, cluster } = await huge();
    const pages = cluster.count('readDir');
    const counts: number[] = [];
    for (let after = bytes(''); counts.length < PAGES; counts.push(pages())) {
      after = (await tree.run(reader.readdir(top, after, READDIR_ENTRIES_MAX, false))).entries.at(-1)!.name;
      await cluster.timers.advance(10);
    }
    assert.deepEqual(counts, [1, 3, 4, 4]);
  });

  it('the listing is cached again once it fits', async () => {
    const { tree, top, entries, list, remove, assertReads } = await huge();
    await tree.run(remove(ORDERS['by name']!(entries).slice(1200)));
    await list(true);
    await assertReads(0, async () => assert.equal((await tree.list(top)).length, 1200));
  });
});

it('the next files are guessed in a directory that read-ahead of content does not list', async (t) => {
  const tree = await ColdTree.of([], 5);
  const [first, ...rest] = (await tree.run(tree.list(tree.top))).map(({ attr }) => attr);
  await tree.cluster.timers.advance(5000);
  assert.deepEqual(tree.reader.filesAfter(first!, 9), []);
  const { newestAttr } = MetaCache.prototype;
  t.mock.method(MetaCache.prototype, 'newestAttr', function (this: MetaCache, ino: number) {
    const attr = newestAttr.call(this, ino);
    return ino === tree.top ? { ...attr, size: READ_AHEAD_ENTRIES_MAX + 1 } : attr;
  });
  assert.deepEqual(tree.reader.filesAfter(first!, 9), rest);
});
