import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES } from '../../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../src/base/limits.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { ListedEntry } from '../../../src/client/vfs/listing.ts';
import { ColdTree, subdirectories } from '../../support/meta/cold-tree.ts';
import { bytes, link, mkdir, mkfile, rename, setAttr, text } from '../../support/namespace/namespace-ops.ts';

const nothing = async (): Promise<void> => undefined;

function shuffled(files: readonly Ino[]): Ino[] {
  const random = seededRandom(1);
  const ranked = files.map((ino) => ({ ino, rank: random.next() }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ ino }) => ino);
}

describe('a tree that a client has not seen', () => {
  it('is listed in a few round trips, and so are its layouts and extended attributes', async () => {
    const tree = await ColdTree.of([4, 4, 4], 4);
    const listings = await tree.roundTrips(tree.walk(tree.top, nothing));
    assert.ok(listings <= 28, `${listings} round trips for 85 directories`);
    assert.equal(tree.reads(), 85, 'no directory is listed twice');
    const files = await tree.roundTrips(tree.readAll());
    assert.ok(files <= 40, `${files} round trips for 340 files`);
  });

  it('tells the next files of a walk, across directories, and none outside of a walk', async () => {
    const tree = await ColdTree.of([4, 4], 3);
    const [file] = (await tree.run(tree.list(tree.top))).slice(-3);
    assert.deepEqual(tree.reader.filesAfter(file!.attr, 20), []);
    const entries: ListedEntry[] = [];
    await tree.run(tree.walk(tree.top, async (entry) => entries.push(entry)));
    const files = entries.map(({ attr }) => attr).filter(({ ino }) => tree.files.includes(ino as Ino));
    assert.deepEqual(tree.reader.filesAfter(files[4]!, 20), files.slice(5, 25));
  });

  it('is not fetched by a path through it, and little of it by a walk of a small part', async () => {
    const tree = await ColdTree.of([20, 3], 5);
    const first = await tree.run(tree.reader.lookup(tree.top, bytes('d0')));
    const second = await tree.run(tree.reader.lookup(first!.ino as Ino, bytes('d0')));
    await tree.run(tree.reader.lookup(second!.ino as Ino, bytes('f0')));
    assert.equal(tree.reader.stats().cachedAttrs, 2 + 25 + 8 + 5);
    await tree.run(tree.walk(first!.ino as Ino, nothing));
    assert.equal(tree.reader.stats().cachedAttrs, 2 + 25 + 8 + 3 * 5, 'the walk ends at its top');
    const next = await tree.run(tree.reader.lookup(tree.top, bytes('d1')));
    await tree.run(tree.walk(next!.ino as Ino, nothing));
    assert.ok(tree.reader.stats().cachedAttrs < 200, `${tree.reader.stats().cachedAttrs} of 487 inodes`);
  });

  it('is fetched for lookups that follow each other, and not for a path now and then', async () => {
    const tree = await ColdTree.of([6, 4], 1);
    const resolve = async (...path: string[]): Promise<void> => {
      let at = tree.top;
      for (const name of path) at = (await tree.run(tree.reader.lookup(at, bytes(name))))!.ino as Ino;
    };
    for (const name of ['d0', 'd1']) {
      await tree.cluster.timers.advance(500);
      await resolve(name, 'd0', 'f0');
    }
    await tree.cluster.timers.advance(50);
    assert.equal(tree.reads(), 5);
    await resolve('d1', 'd1', 'f0');
    await tree.cluster.timers.advance(50);
    assert.ok(tree.reads() > 10, `${tree.reads()} listings`);
  });

  it('is not fetched for a program that polls a few of its directories', async () => {
    const tree = await ColdTree.of([10, 4], 2);
    const polled = (await subdirectories(tree)).slice(0, 3);
    await tree.cluster.timers.advance(20_000);
    for (const directory of [...polled, ...polled]) await tree.run(tree.list(directory));
    await tree.cluster.timers.advance(100);
    assert.equal(tree.reads(), 1 + polled.length);
  });

  it('is listed in a few round trips by two programs side by side', async () => {
    const tree = await ColdTree.of([2, 6, 6, 3], 2);
    const walks = (await subdirectories(tree)).map((ino) => tree.walk(ino, nothing));
    const listings = await tree.roundTrips(Promise.all(walks));
    assert.ok(listings <= 28, `${listings} round trips for 303 directories`);
  });

  it('brings the layouts of a directory that is read in random order, and few for a few reads', async () => {
    const tree = await ColdTree.of([], 400);
    await tree.run(tree.list(tree.top));
    const files = shuffled(tree.files);
    for (const ino of files.slice(0, 3)) await tree.run(tree.read(ino));
    assert.ok(
      tree.files.filter((ino) => tree.reader.cachedChunks(tree.writer.cached.attr(ino)!, 0, 1)).length <= 15,
    );
    for (const ino of files) await tree.run(tree.read(ino));
    assert.ok(tree.reads() <= 20, `${tree.reads()} requests for 400 files`);
  });

  it('has the next page of a large directory ready, and asks for none twice', async () => {
    const tree = await ColdTree.of([], 0);
    const count = 3 * READDIR_ENTRIES_MAX + 1;
    for (let first = 0; first < count; first += 250) {
      const numbers = Array.from({ length: Math.min(250, count - first) }, (_, i) => first + i);
      await tree.run(tree.writer.commit(numbers.map((i) => mkfile(tree.top, `f${i}`))));
    }
    // A look that brings changes would recall the first page.
    await tree.run(tree.writer.durable());
    await tree.cluster.timers.advance(100);
    const waits: boolean[] = [];
    const names = new Set<string>();
    for (let [after, end] = [EMPTY_BYTES, false]; !end; ) {
      const reading = tree.reader.readdir(tree.top, after, READDIR_ENTRIES_MAX, true);
      waits.push((await tree.roundTrips(reading)) > 0);
      const page = await reading;
      for (const { name } of page.entries) names.add(text(name));
      [after, end] = [page.entries.at(-1)!.name, page.end];
      await tree.cluster.timers.advance(10);
    }
    assert.deepEqual(waits, [true, true, false, false]);
    assert.deepEqual([names.size, tree.reads()], [count, 4]);
  });

  it('needs no request for an empty directory, and shows its first entry', async () => {
    const tree = await ColdTree.of([50], 0);
    const directories = await subdirectories(tree);
    const before = tree.reads();
    for (const ino of directories.slice(1)) assert.deepEqual(await tree.run(tree.list(ino)), []);
    assert.equal(await tree.run(tree.reader.lookup(directories[0]!, bytes('f'))), undefined);
    assert.equal(tree.reads(), before);
    for (const ino of directories.slice(0, 2)) {
      await tree.run(tree.writer.commit([mkfile(ino, 'f')]));
      assert.equal((await tree.run(tree.list(ino))).length, 1);
    }
  });

  for (const change of ['files', 'entries']) {
    it(`is listed as quickly again just after a change of its ${change}`, async () => {
      const tree = await ColdTree.of([4, 4, 4], 2);
      const walk = (): Promise<number> => tree.roundTrips(tree.walk(tree.top, async () => undefined));
      const first = await walk();
      for (const ino of tree.files) {
        const { parent } = await tree.run(tree.writer.getattr(ino));
        await tree.run(
          tree.writer.commit([change === 'files' ? setAttr(ino, { uid: 7 }) : mkfile(parent, `n${ino}`)]),
        );
      }
      await tree.cluster.timers.advance(500);
      const again = await walk();
      assert.ok(again <= first + 10, `${again} round trips after ${first}, for 85 directories`);
    });
  }

  it('shows the change of a file that was fetched ahead', async () => {
    const tree = await ColdTree.of([4, 4], 2);
    await tree.run(tree.walk(tree.top, nothing));
    const last = tree.files.at(-1)!;
    assert.notEqual(tree.reader.cached.attr(last), undefined);
    await tree.run(tree.writer.commit([setAttr(last, { mode: 0o600 })]));
    assert.equal((await tree.run(tree.reader.getattr(last))).mode & 0o777, 0o600);
  });

  for (const hasLinks of [false, true]) {
    it(`brings layouts in bulk for a list of paths${hasLinks ? ' to hard links' : ''}, as git has`, async () => {
      const tree = await ColdTree.of([100], 2);
      const { writer, cluster } = tree;
      const clone = (await tree.run(writer.commit([mkdir(ROOT_INO, 'clone')]))).results[0]!.ino;
      for (const ino of hasLinks ? tree.files : []) {
        await tree.run(writer.commit([link(ino, clone, `${ino}`)]));
      }
      await tree.run(tree.walk(tree.top, nothing));
      await cluster.timers.advance(11_000);
      const layouts = cluster.count('getChunks');
      for (const ino of shuffled(tree.files)) await tree.run(tree.read(ino));
      assert.ok(layouts() <= 25, `${layouts()} requests for 202 files in 101 directories`);
    });
  }

  it('brings no layouts of other directories for a file now and then', async () => {
    const tree = await ColdTree.of([20], 1);
    await tree.run(tree.walk(tree.top, nothing));
    await tree.cluster.timers.advance(11_000);
    const layouts = tree.cluster.count('getChunks');
    for (const ino of tree.files) {
      await tree.run(tree.read(ino));
      await tree.cluster.timers.advance(200);
    }
    assert.equal(layouts(), tree.files.length);
  });

  it('has its layouts fetched in bulk by a client that moves each file before it reads it', async () => {
    const tree = await ColdTree.of([], 150);
    const { reader, top, cluster } = tree;
    const done = (await tree.run(reader.commit([mkdir(ROOT_INO, 'done')]))).results[0]!.ino;
    const [layouts, commits] = [cluster.count('getChunks'), cluster.count('commit')];
    const claim = async ({ name, attr }: ListedEntry): Promise<void> => {
      await reader.commit([rename(top, text(name), done, text(name))]);
      await tree.read(attr.ino as Ino);
    };
    await tree.run(tree.walk(top, claim));
    assert.ok(
      layouts() <= 15 && commits() <= 20,
      `${layouts()} reads and ${commits()} commits for 150 files`,
    );
  });
});

it('lookups do not list a directory that is too large for the cache', async () => {
  const tree = await ColdTree.of([], 200);
  const client = await tree.cluster.leased('small', { cache: { dentriesMax: 100 } });
  const listings = tree.cluster.count('readDir');
  for (let i = 0; i < 50; i++) await tree.run(client.lookup(tree.top, bytes(`absent ${i}`)));
  assert.equal(listings(), 0);
});
