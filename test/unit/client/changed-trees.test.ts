import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES } from '../../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import { DIRECTORIES_PER_MISS, RUN_PAUSE_MS } from '../../../src/client/meta/read-ahead/changed-trees.ts';
import { RUN_DIRECTORIES_MIN } from '../../../src/client/meta/read-ahead/traversal.ts';
import { REMOVED_DELEGATIONS_MAX } from '../../../src/client/meta/write-behind/rights/held-delegations.ts';
import type { ListedEntry } from '../../../src/client/vfs/listing.ts';
import type { Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { DelegationTable } from '../../../src/server/meta/leader/coherence/delegation-table.ts';
import { Downgrades } from '../../../src/server/meta/leader/coherence/downgrades.ts';
import { ColdTree, subdirectories, waitsOf } from '../../support/meta/cold-tree.ts';
import { NO_IMPLICIT_DELEGATIONS, plantParts } from '../../support/meta/planted-parts.ts';
import {
  bytes,
  link,
  mkdir,
  mkfile,
  rename,
  rmdir,
  setAttr,
  text,
  unlink,
} from '../../support/namespace/namespace-ops.ts';

/** 24 branches like `a/b/c/d`, whose directories have few siblings. It has 169 directories. */
const DEEP = [24, 1, 1, 2, 1];

/** The writer makes a copy of the tree by hard links, and keeps its delegations. */
async function linkCopy(tree: ColdTree): Promise<Ino> {
  const { writer } = tree;
  const copy = async (from: Ino, parent: Ino, name: string): Promise<Ino> => {
    const made = (await writer.commit([mkdir(parent, name)])).results[0]!.ino as Ino;
    for (const entry of (await writer.readdir(from, EMPTY_BYTES, 100, true)).entries) {
      if (isDirectory(entry.attr!)) await copy(entry.ino as Ino, made, text(entry.name));
      else await writer.commit([link(entry.ino, made, text(entry.name))]);
    }
    return made;
  };
  const holder = (await tree.run(writer.commit([mkdir(ROOT_INO, 'copies')]))).results[0]!.ino as Ino;
  const made = await tree.run(copy(tree.top, holder, 'copy'));
  await tree.run(writer.durable());
  await tree.cluster.timers.advance(1000);
  return made;
}

describe('a tree that a client removes', () => {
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

  for (const which of ['originals', 'links'] as const) {
    it(`is delegated with the homes of its files, if it has the ${which} of a copy`, async () => {
      const tree = await ColdTree.of([40, 1], 3);
      const copy = await linkCopy(tree);
      await tree.run(tree.reader.lookup(ROOT_INO, bytes('copies')));
      const [removed, kept] = which === 'links' ? [copy, tree.top] : [tree.top, copy];
      const waited = await waitsOf(tree, removed, (entry, parent) => tree.remove(entry, parent));
      assert.ok(waited <= 30, `${waited} of 323 changes have waited for the cluster`);
      const links: number[] = [];
      await tree.run(tree.walk(kept, async ({ attr }) => isDirectory(attr) || links.push(attr.nlink)));
      assert.deepEqual(links, Array(tree.files.length).fill(1));
    });
  }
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

  it('is delegated ahead of chown -R, also if it is deep and a third client has read it', async () => {
    const tree = await ColdTree.of(DEEP, 1);
    const third = await tree.cluster.leased('third');
    for (const ino of tree.files) {
      await tree.run(third.getattr((await tree.run(third.getattr(ino))).parent as Ino));
    }
    const waited = await waitsOf(tree, tree.top, ({ attr }) =>
      tree.reader.commit([setAttr(attr.ino, { uid: 5 })]),
    );
    assert.ok(waited <= 25, `${waited} changes in 169 directories have waited for the cluster`);
    for (const ino of tree.files) assert.equal((await tree.run(third.getattr(ino))).uid, 5);
  });

  it('is delegated ahead of a second program, if it has more directories than a client keeps', async () => {
    const tree = await ColdTree.of([35, 17, 1], 1);
    const { reader } = tree;
    const chmod = async ({ attr }: ListedEntry): Promise<unknown> =>
      attr.nlink > 2 || reader.commit([setAttr(attr.ino, { mode: 0o700 })]);
    await waitsOf(tree, tree.top, chmod);
    const waited = await waitsOf(tree, tree.top, (entry, parent) => tree.remove(entry, parent));
    assert.ok(waited <= 100, `${waited} changes in 1,226 directories have waited for the cluster`);
  });

  it('is listed and delegated ahead of tar, which only looks paths up', async () => {
    const tree = await ColdTree.of(DEEP, 1);
    const { reader, cluster } = tree;
    const unpack = async (directory: Ino, [fanOut = 0, ...below]: readonly number[]): Promise<void> => {
      await reader.lookup(directory, bytes('f0'));
      await reader.commit([unlink(directory, 'f0')]);
      await cluster.timers.sleep(2);
      for (let i = 0; i < fanOut; i++) {
        await unpack((await reader.lookup(directory, bytes(`d${i}`)))!.ino as Ino, below);
      }
    };
    await tree.run(unpack(tree.top, DEEP));
    const waited = tree.files.length - reader.stats().changesAhead;
    assert.ok(waited <= 25, `${waited} changes in 169 directories have waited for the cluster`);
  });
});

describe('guesses about a tree', () => {
  it('are not made for a change now and then', async () => {
    const tree = await ColdTree.of([20], 1);
    for (const directory of (await subdirectories(tree)).slice(0, 6)) {
      await tree.run(tree.reader.commit([unlink(directory, 'f0')]));
      await tree.cluster.timers.advance(RUN_PAUSE_MS);
    }
    assert.equal(tree.reader.stats().delegations, 6);
  });

  it('leave out the neighbours of a new tree', async () => {
    const tree = await ColdTree.of([10], 1);
    const neighbours = await subdirectories(tree);
    const make = async (parent: Ino, name: string): Promise<Ino> =>
      (await tree.run(tree.reader.commit([mkdir(parent, name)]))).results[0]!.ino as Ino;
    const made = await make(tree.top, 'a-new-one');
    for (const name of ['x', 'y', 'z']) await make(await make(made, name), 'below');
    await tree.cluster.timers.advance(100);
    assert.deepEqual(
      neighbours.filter((ino) => tree.reader.mayKeepNames(ino)),
      [],
    );
  });

  it('end when another kind of change follows elsewhere', async () => {
    const tree = await ColdTree.of([6, 4], 1);
    const [removed, next, ...others] = await subdirectories(tree);
    await tree.run(tree.walk(removed!, (entry, parent) => tree.remove(entry, parent)));
    await tree.run(tree.reader.commit([mkfile(next!, 'new')]));
    await tree.cluster.timers.advance(100);
    assert.deepEqual(
      others.filter((ino) => tree.reader.mayKeepNames(ino)),
      [],
    );
  });

  it('are bounded by the directories that were changed', async () => {
    const tree = await ColdTree.of([200], 1);
    const changed = (await subdirectories(tree)).slice(0, 3);
    for (let round = 0; round < 20; round++) {
      for (const directory of changed) await tree.run(tree.reader.commit([mkfile(directory, `new${round}`)]));
      await tree.cluster.timers.advance(700);
    }
    const { delegations } = tree.reader.stats();
    assert.ok(delegations > 3 && delegations <= 3 + 3 * DIRECTORIES_PER_MISS, `${delegations} delegations`);
  });
});

describe('a directory that another client has made under its delegation', () => {
  /** The writer holds `top`, and has a cover in it. The other subdirectories are free. */
  async function withCover(tree: ColdTree): Promise<Ino> {
    const { writer, cluster, top } = tree;
    cluster.network.breakStreams('writer');
    await cluster.timers.advance(3000);
    await tree.run(writer.commit([mkfile(top, 'new')]));
    await cluster.timers.until(() => writer.mayKeepNames(top), 1000, 'a delegation');
    await tree.run(writer.readdir(top, EMPTY_BYTES, 100, false));
    const covered = (await tree.run(writer.commit([mkdir(top, 'made')]))).results[0]!.ino as Ino;
    await tree.run(writer.durable());
    return covered;
  }

  /** Resolves with which of writer and reader may change the covered directory ahead. */
  async function changeBesideCover(isBusy: boolean): Promise<boolean[]> {
    const tree = await ColdTree.of([60], 1);
    const { reader, writer } = tree;
    const covered = await withCover(tree);
    const others = (await subdirectories(tree)).filter((ino) => ino !== covered);
    for (const [at, ino] of others.entries()) {
      // The reader has begun to ask ahead, and has not come to the covered directory yet.
      if (isBusy && at === RUN_DIRECTORIES_MIN) await tree.run(writer.commit([mkfile(tree.top, 'busy')]));
      await tree.run(reader.commit([unlink(ino, 'f0')]));
    }
    await tree.cluster.timers.advance(100);
    return [writer.mayKeepNames(covered), reader.mayKeepNames(covered)];
  }

  it('goes to a client that changes the tree, after a recall', async () => {
    assert.deepEqual(await changeBesideCover(false), [false, true]);
  });

  it('stays with its maker, if that has used the delegation since the look', async (t) => {
    assert.deepEqual(await changeBesideCover(true), [true, false]);
    plantParts(t.mock, {
      Downgrades: class extends Downgrades {
        override isBusy = () => false;
      },
    });
    assert.deepEqual(await changeBesideCover(true), [false, true], 'it was asked for');
  });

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

  it('stays with its maker if it becomes the home of hard links', unlinkBesideCover);

  class WithoutOthers extends DelegationTable {
    override heldByOthers = () => [];
  }

  for (const [mistake, parts] of [
    ['covers', NO_IMPLICIT_DELEGATIONS],
    ['other clients', { DelegationTable: WithoutOthers }],
  ] as const) {
    it(`is found to have two holders, if the leader overlooks ${mistake}`, async (t) => {
      plantParts(t.mock, parts);
      assert.deepEqual(await changeBesideCover(false), [true, true]);
    });
  }

  it('is found to have two holders as the home of hard links, if the leader overlooks covers', async (t) => {
    plantParts(t.mock, NO_IMPLICIT_DELEGATIONS);
    await assert.rejects(unlinkBesideCover(), { name: 'AssertionError', actual: [true, true] });
  });
});
