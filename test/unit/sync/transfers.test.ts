import assert from 'node:assert/strict';
import { readFileSync, utimesSync } from 'node:fs';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { MIB } from '../../../src/base/limits.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { type BlockPart, sharedRanges } from '../../../src/sync/blocks.ts';
import { Cluster } from '../../support/mount/vfs-fixture.ts';
import { DiskLaptop } from '../../support/sync/disk-laptop.ts';
import { Laptop, laptops } from '../../support/sync/laptop.ts';

/** Three blocks. It is text, because the folder in memory stores text. */
const TEXT = Buffer.from(seededRandom(1).bytes(9 * MIB)).toString('base64');

const changedAt = (text: string, at: number): string => `${text.slice(0, at)}!!!!${text.slice(at + 4)}`;

/** Syncs, and returns the bytes of the blocks that it has asked for. */
async function fetched(laptop: Laptop, wanted: string): Promise<number> {
  const { gets, prefetched, blocks } = laptop.mount.blocks;
  gets.length = 0;
  prefetched.length = 0;
  assert.deepEqual(await laptop.run(), ['download large']);
  assert.ok(laptop.folder.nodes.get('large')?.content === wanted, 'the content is right');
  return [...new Set([...gets, ...prefetched])].reduce((sum, id) => sum + blocks.get(id)!.length, 0);
}

describe('a tree of small files', () => {
  it('is sent in a few commits, and fetched without a call by name', async (t) => {
    const cluster = new Cluster();
    const [a, b] = [new Laptop(cluster), new Laptop(cluster)];
    await a.files.mkdir('/shared');
    for (let i = 0; i < 200; i++) a.folder.write(`${i % 2}/${i}`, `text ${i}`);
    let commits = 0;
    // Changes gather while a commit is under way.
    cluster.meta.hooks.beforeCommit = async () => {
      commits++;
      await setImmediate();
    };
    await a.run();
    assert.ok(commits <= 20, `${commits} commits`);
    const [open, prefetch] = [t.mock.method(b.mount.vfs, 'open'), t.mock.method(b.mount.vfs, 'prefetch')];
    await b.run();
    assert.deepEqual(b.folder.tree(), a.folder.tree());
    assert.equal(open.mock.callCount(), 0);
    assert.equal(prefetch.mock.calls.flatMap((call) => call.arguments[0]).length, 200);
  });

  it('gets the new content of a file that is overwritten or replaced after the scan', async () => {
    const [a, b] = await laptops();
    for (const name of ['replaced', 'written']) await a.files.write(`/shared/${name}`, 'old');
    await using replaced = await a.files.open('/shared/replaced');
    const prefetch = b.mount.vfs.prefetch.bind(b.mount.vfs);
    b.mount.vfs.prefetch = async () => {
      b.mount.vfs.prefetch = prefetch;
      await a.files.write('/shared/replaced', 'new');
      await using file = await a.files.open('/shared/written', { write: true });
      await file.write(0, Buffer.from('new'));
    };
    await b.run();
    assert.deepEqual(b.folder.tree(), { replaced: 'file 644 new', written: 'file 644 new' });
    assert.equal((await replaced.stat()).links, 0);
  });
});

describe('the download of a changed large file', () => {
  it('fetches only the new blocks, whoever has sent the old ones', async () => {
    const [a, b] = await laptops();
    a.folder.write('large', TEXT);
    await a.run();
    assert.equal(await fetched(b, TEXT), TEXT.length);
    const inserted = `inserted${changedAt(TEXT, 5 * MIB)}`;
    b.folder.write('large', inserted);
    const { sentBytes } = await b.sync().run();
    assert.ok(sentBytes <= 2 * MIB);
    assert.equal(await fetched(a, inserted), sentBytes);
  });

  it('fetches what is damaged in the local file', async () => {
    const [a, b] = await laptops();
    a.folder.write('large', TEXT);
    await a.run();
    a.folder.nodes.get('large')!.content = changedAt(TEXT, 11 * MIB);
    await using file = await b.files.open('/shared/large', { write: true });
    await file.write(0, Buffer.from('!!!!'));
    await file.sync();
    assert.equal(await fetched(a, changedAt(TEXT, 0)), 4 * MIB);
  });

  it('finds the parts of a block that an old version had in several extents', () => {
    const old: BlockPart[] = [
      [0, 10, 'a', 20],
      [10, 10, 'a', 0],
      [20, 10, 'b', 0],
      [30, 10, 'c', 0],
    ];
    const now: BlockPart[] = [
      [0, 20, 'a', 5],
      [20, 5, 'new', 0],
      [25, 10, 'b', 0],
      [35, 4, 'c', 0],
    ];
    assert.deepEqual(sharedRanges(old, now), [
      { offset: 0, length: 5, from: 15 },
      { offset: 15, length: 5, from: 0 },
      { offset: 25, length: 14, from: 20 },
    ]);
  });

  it('takes parts from a real file, of any length', async (t) => {
    const cluster = new Cluster();
    const [a, b] = [new DiskLaptop(t, cluster), new DiskLaptop(t, cluster)];
    const start = TEXT.slice(0, 2 * MIB);
    for (const text of ['', 'short', start.slice(0, MIB), start, changedAt(start, MIB), `${start}!`]) {
      a.write('f', text);
      utimesSync(a.at('f'), text.length, text.length + text.indexOf('!') + 1);
      await a.run();
      await b.run();
      assert.ok(readFileSync(b.at('f'), 'utf8') === text, `${text.length} bytes`);
    }
  });
});

describe('a file that has just changed at the time of the scan', () => {
  it('gets its stamp in the index only if it is read after the clock has moved on', async (t) => {
    const laptop = new DiskLaptop(t, new Cluster());
    const stampAfter = async (name: string, seconds: number): Promise<string | undefined> => {
      laptop.write(name, name);
      utimesSync(laptop.at(name), laptop.nowSec, laptop.nowSec);
      const onScan = (): void => {
        laptop.nowSec += seconds;
      };
      await laptop.sync({ onScan }).run();
      return laptop.index.entries.get(name)?.local.stamp;
    };
    assert.equal(await stampAfter('early', 1), '');
    assert.equal(await stampAfter('late', 3), (await laptop.entry('late')).stamp);
  });
});
