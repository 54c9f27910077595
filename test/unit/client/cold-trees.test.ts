import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES } from '../../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../src/base/limits.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { REMOVED_DELEGATIONS_MAX } from '../../../src/client/meta/write-behind/held-delegations.ts';
import { type ListedEntry, listAll } from '../../../src/client/vfs/listing.ts';
import type { Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { DelegationTable } from '../../../src/server/meta/leader/delegation-table.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import {
  bytes,
  inline,
  link,
  mkdir,
  mkfile,
  rename,
  rmdir,
  setAttr,
  setXattr,
  text,
  unlink,
  write,
} from '../../support/namespace/namespace-ops.ts';

const READS = ['lookup', 'getAttr', 'readDir', 'getChunks', 'listXattr'];
const LABEL = bytes('user.label');

/** A tree that one client has written, and a second client that has not seen it. */
class ColdTree {
  readonly cluster = new MetaCluster({ members: 1 });
  readonly files: Ino[] = [];
  writer!: MetaClient;
  reader!: MetaClient;
  top!: Ino;
  reads!: () => number;

  /** `shape` has the number of subdirectories at each level. A file contains its number. */
  static async of(shape: readonly number[], files: number): Promise<ColdTree> {
    const tree = new ColdTree();
    const { cluster } = tree;
    tree.writer = await cluster.leased('writer', { worksAhead: true });
    tree.top = (await tree.run(tree.#make([mkdir(ROOT_INO, 'top')])))[0]!;
    await tree.run(tree.#fill(tree.top, shape, files));
    await tree.run(tree.writer.durable());
    await cluster.timers.advance(1000);
    tree.reader = await cluster.leased('reader', { worksAhead: true });
    await tree.run(tree.reader.lookup(ROOT_INO, bytes('top')));
    const counts = READS.map((kind) => cluster.count(kind));
    tree.reads = () => counts.reduce((sum, count) => sum + count(), 0);
    return tree;
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.cluster.timers.resolve(work);
  }

  async #make(ops: readonly Op[]): Promise<Ino[]> {
    const inos: Ino[] = [];
    for (const op of ops) inos.push((await this.writer.commit([op])).results[0]!.ino as Ino);
    return inos;
  }

  async #fill(directory: Ino, [fanOut = 0, ...below]: readonly number[], files: number): Promise<void> {
    for (const ino of await this.#make(Array.from({ length: files }, (_, i) => mkfile(directory, `f${i}`)))) {
      await this.writer.commit([
        write(ino, [inline(0, `${ino}`)]),
        setXattr(ino, text(LABEL), bytes(`${ino}`)),
      ]);
      this.files.push(ino);
    }
    const children = await this.#make(Array.from({ length: fanOut }, (_, i) => mkdir(directory, `d${i}`)));
    for (const child of children) await this.#fill(child, below, files);
  }

  async list(directory: Ino): Promise<ListedEntry[]> {
    const entries: ListedEntry[] = [];
    for await (const part of listAll(this.reader, directory, { limit: 200 })) entries.push(...part);
    return entries;
  }

  /** Calls `visit` for each entry, after those below it. Returns the number of entries. */
  async walk(directory: Ino, visit: (entry: ListedEntry, parent: Ino) => Promise<unknown>): Promise<number> {
    let count = 0;
    for (const entry of await this.list(directory)) {
      count += 1 + (isDirectory(entry.attr) ? await this.walk(entry.attr.ino as Ino, visit) : 0);
      await visit(entry, directory);
    }
    return count;
  }

  remove({ name, attr }: ListedEntry, parent: Ino): Promise<unknown> {
    return this.reader.commit([(isDirectory(attr) ? rmdir : unlink)(parent, text(name))]);
  }

  /** The time of the work, in round trips to the leader. */
  async roundTrips(work: Promise<unknown>): Promise<number> {
    const beforeMs = this.cluster.timers.nowMs();
    await this.run(work);
    return (this.cluster.timers.nowMs() - beforeMs) / 2;
  }

  async read(ino: Ino): Promise<void> {
    const { chunks } = await this.reader.getChunks(ino, 0, 1);
    assert.equal(text(chunks[0]!.extents[0]!.inline), `${ino}`);
  }

  async readAll(): Promise<number> {
    return await this.walk(this.top, async ({ attr }) => {
      if (isDirectory(attr)) return;
      await this.read(attr.ino as Ino);
      assert.equal(text(await this.reader.getxattr(attr.ino as Ino, LABEL)), `${attr.ino}`);
    });
  }
}

const nothing = async (): Promise<void> => undefined;

/** The writer has made a directory under its delegation, in the tree that the reader removes. */
async function removeBesideCover(): Promise<void> {
  const tree = await ColdTree.of([3], 1);
  const { reader, writer, cluster } = tree;
  const [first, second, third] = (await tree.run(tree.list(tree.top))).filter(({ attr }) =>
    isDirectory(attr),
  );
  await tree.run(tree.walk(first!.attr.ino as Ino, (entry, parent) => tree.remove(entry, parent)));
  await tree.run(tree.remove(first!, tree.top));
  const own = third!.attr.ino as Ino;
  await tree.run(writer.commit([mkfile(own, 'new')]));
  await cluster.timers.until(() => writer.mayKeepNames(own), 1000, 'a delegation');
  await tree.run(writer.readdir(own, EMPTY_BYTES, 10, true));
  const covered = (await tree.run(writer.commit([mkdir(own, 'covered')]))).results[0]!.ino as Ino;
  await tree.run(writer.durable());
  await tree.run(reader.commit([unlink(second!.attr.ino, 'f0')]));
  await cluster.timers.advance(100);
  assert.deepEqual([writer.mayKeepNames(covered), reader.mayKeepNames(covered)], [true, false]);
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

  it('brings the layouts of a directory that is read in random order, and few for a few reads', async () => {
    const tree = await ColdTree.of([], 400);
    await tree.run(tree.list(tree.top));
    const random = seededRandom(1);
    const files = tree.files.map((ino) => ({ ino, rank: random.next() })).sort((a, b) => a.rank - b.rank);
    for (const { ino } of files.slice(0, 3)) await tree.run(tree.read(ino));
    assert.ok(
      tree.files.filter((ino) => tree.reader.cachedChunks(tree.writer.cached.attr(ino)!, 0, 1)).length <= 15,
    );
    for (const { ino } of files) await tree.run(tree.read(ino));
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

  it('is delegated to a client that removes it, before the client gets there', async () => {
    const tree = await ColdTree.of([4, 4, 4], 4);
    const { reader } = tree;
    const changes = await tree.run(tree.walk(tree.top, (entry, parent) => tree.remove(entry, parent)));
    await tree.run(reader.durable());
    const waited = changes - reader.stats().changesAhead;
    assert.ok(waited <= 20, `${waited} changes in 85 directories have waited for the cluster`);
    assert.deepEqual((await tree.run(tree.writer.readdir(tree.top, EMPTY_BYTES, 10, false))).entries, []);
  });

  it('is taken from an idle holder in a few recalls, by a client that removes it', async () => {
    const tree = await ColdTree.of([4, 4], 6);
    const { reader, writer, cluster } = tree;
    // The writer gives all back, and then gets a delegation for each directory.
    cluster.network.breakStreams('writer');
    await cluster.timers.advance(3000);
    for (const ino of tree.files) await tree.run(writer.commit([setAttr(ino, { mode: 0o600 })]));
    await cluster.timers.advance(1000);
    assert.equal(writer.stats().delegations, 21);
    const changes = await tree.run(tree.walk(tree.top, (entry, parent) => tree.remove(entry, parent)));
    const waited = changes - reader.stats().changesAhead;
    assert.ok(waited <= 30, `${waited} of ${changes} changes have waited for the cluster`);
    const recalls = writer.stats().delegationsRecalled;
    assert.ok(recalls <= 7, `${recalls} recalls for 21 directories`);
  });

  it('is delegated further while the client removes it ahead of the cluster', async () => {
    const tree = await ColdTree.of([45], 3);
    const { reader, cluster } = tree;
    let waits = 0;
    const remove = async (entry: ListedEntry, parent: Ino): Promise<void> => {
      const before = reader.stats().changesAhead;
      await tree.remove(entry, parent);
      if (reader.stats().changesAhead === before && before > 20) waits++;
      await cluster.timers.sleep(5);
    };
    await tree.run(tree.walk(tree.top, remove));
    assert.equal(waits, 0);
  });

  it('leaves its remover few delegations', async () => {
    const tree = await ColdTree.of([15, 15], 1);
    await tree.run(tree.walk(tree.top, (entry, parent) => tree.remove(entry, parent)));
    await tree.run(tree.reader.durable());
    const { delegations } = tree.reader.stats();
    assert.ok(delegations < 2 * REMOVED_DELEGATIONS_MAX, `${delegations} of 241 are left`);
    assert.deepEqual((await tree.run(tree.writer.readdir(tree.top, EMPTY_BYTES, 10, false))).entries, []);
  });

  it('shows the change of a file that was fetched ahead', async () => {
    const tree = await ColdTree.of([4, 4], 2);
    await tree.run(tree.walk(tree.top, nothing));
    const last = tree.files.at(-1)!;
    assert.notEqual(tree.reader.cached.attr(last), undefined);
    await tree.run(tree.writer.commit([setAttr(last, { mode: 0o600 })]));
    assert.equal((await tree.run(tree.reader.getattr(last))).mode & 0o777, 0o600);
  });

  it('is not delegated to its remover where another client works ahead', removeBesideCover);

  it('is found to be delegated there, if the leader overlooks the other client', async (t) => {
    t.mock.method(DelegationTable.prototype, 'heldByOthers', () => []);
    await assert.rejects(removeBesideCover(), { name: 'AssertionError', actual: [true, true] });
  });

  it('is not delegated to a client that has removed one subdirectory', async () => {
    const tree = await ColdTree.of([4, 4], 1);
    const { reader } = tree;
    const first = (await tree.run(reader.lookup(tree.top, bytes('d0'))))!.ino as Ino;
    await tree.run(tree.walk(first, (entry, parent) => tree.remove(entry, parent)));
    await tree.run(reader.commit([rmdir(tree.top, 'd0')]));
    await tree.cluster.timers.advance(100);
    const other = (await tree.run(reader.lookup(tree.top, bytes('d1'))))!.ino as Ino;
    assert.equal(reader.mayKeepNames(other), false);
  });
});

describe('a tree that another client has written', () => {
  const CHANGES: Record<string, (file: ListedEntry, parent: Ino, target: Ino) => Op> = {
    'chmod -R': ({ attr }) => setAttr(attr.ino, { mode: 0o600 }),
    'find -delete': ({ name }, parent) => unlink(parent, text(name)),
    'cp -al': ({ attr }, _, target) => link(attr.ino, target, `${attr.ino}`),
    mv: ({ name, attr }, parent, target) => rename(parent, text(name), target, `${attr.ino}`),
  };

  /** Resolves with the number of changes that have waited for the cluster. */
  async function changeFiles(tree: ColdTree, program: string): Promise<number> {
    const { reader } = tree;
    const target = (await tree.run(reader.commit([mkdir(ROOT_INO, 'target')]))).results[0]!.ino as Ino;
    const change = async (entry: ListedEntry, parent: Ino): Promise<unknown> =>
      isDirectory(entry.attr) || reader.commit([CHANGES[program]!(entry, parent, target)]);
    await tree.run(tree.walk(tree.top, change));
    return tree.files.length - reader.stats().changesAhead;
  }

  for (const program of Object.keys(CHANGES)) {
    it(`is delegated ahead of ${program}`, async () => {
      const waited = await changeFiles(await ColdTree.of([4, 12], 6), program);
      assert.ok(waited <= 35, `${waited} changes in 53 directories have waited for the cluster`);
    });
  }

  it('is delegated to cp -al directory by directory, if a third client has read it', async () => {
    const tree = await ColdTree.of([5], 20);
    const third = await tree.cluster.leased('third');
    await tree.run(third.lookup(ROOT_INO, bytes('top')));
    await tree.run(third.readdir(tree.top, EMPTY_BYTES, 100, true));
    const waited = await changeFiles(tree, 'cp -al');
    assert.ok(waited <= 40, `${waited} of 120 links have waited for the cluster`);
  });

  /** The writer holds `top`, and has a cover in it. The other subdirectories are free. */
  async function withCover(tree: ColdTree): Promise<Ino> {
    const { writer, cluster, top } = tree;
    cluster.network.breakStreams('writer');
    await cluster.timers.advance(3000);
    await tree.run(writer.commit([mkfile(top, 'new')]));
    await cluster.timers.until(() => writer.mayKeepNames(top), 1000, 'a delegation');
    await tree.run(writer.readdir(top, EMPTY_BYTES, 100, false));
    const covered = (await tree.run(writer.commit([mkdir(top, 'covered')]))).results[0]!.ino as Ino;
    await tree.run(writer.durable());
    return covered;
  }

  async function walkBesideCover(): Promise<void> {
    const tree = await ColdTree.of([6], 1);
    const { reader, writer } = tree;
    const covered = await withCover(tree);
    for (const { name, ino } of (await tree.run(reader.readdir(tree.top, EMPTY_BYTES, 100, false))).entries) {
      if (text(name).startsWith('d')) await tree.run(reader.commit([unlink(ino, 'f0')]));
    }
    await tree.cluster.timers.advance(100);
    assert.deepEqual([writer.mayKeepNames(covered), reader.mayKeepNames(covered)], [true, false]);
  }

  async function unlinkBesideCover(): Promise<void> {
    const tree = await ColdTree.of([1], 4);
    const { reader, writer } = tree;
    const covered = await withCover(tree);
    for (const ino of tree.files.slice(4)) await tree.run(writer.commit([link(ino, covered, `${ino}`)]));
    const home = (await tree.run(reader.lookup(tree.top, bytes('d0'))))!.ino;
    for (let i = 0; i < 4; i++) {
      await tree.run(reader.commit([unlink(home, `f${i}`)]));
      // The first unlink recalls a delegation, which begins a pause.
      await tree.cluster.timers.advance(600);
    }
    assert.deepEqual([writer.mayKeepNames(covered), reader.mayKeepNames(covered)], [true, false]);
  }

  for (const [where, scene] of [
    ['beside those of a walk', walkBesideCover],
    ['that becomes the home of hard links', unlinkBesideCover],
  ] as const) {
    it(`keeps the cover of a directory ${where}`, scene);

    it(`is found to have two holders of a directory ${where}, if the leader overlooks covers`, async (t) => {
      t.mock.method(DelegationTable.prototype, 'possibleCovers', () => []);
      await assert.rejects(scene(), { name: 'AssertionError', actual: [true, true] });
    });
  }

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
