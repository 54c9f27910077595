import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../src/base/ids.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { Guesses } from '../../../src/client/meta/read-ahead/guesses.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { ColdTree, subdirectories, waitsOf } from '../../support/meta/cold-tree.ts';
import { policyWith } from '../../support/meta/policies.ts';
import { mkfile, rename, rmdir, setAttr, text, unlink } from '../../support/namespace/namespace-ops.ts';

async function reversedTree(shape: readonly number[], files: number): Promise<ColdTree> {
  return Object.assign(await ColdTree.of(shape, files), { isReversed: true });
}

describe('a program that begins with the last name', () => {
  it('lists and reads a tree in a few round trips', async () => {
    const tree = await reversedTree([8, 8, 3], 2);
    const listings = await tree.roundTrips(tree.walk(tree.top, async () => undefined));
    assert.ok(listings <= 35, `${listings} round trips for 265 directories`);
    const files = await tree.roundTrips(tree.readAll());
    assert.ok(files <= 40, `${files} round trips for 530 files`);
  });

  for (const shape of [[120], [12, 10], [40, 1, 1]]) {
    it(`removes a tree of the shape ${shape} ahead of the cluster`, async () => {
      const tree = await reversedTree(shape, 2);
      const waited = await waitsOf(tree, tree.top, (entry, parent) => tree.remove(entry, parent));
      assert.ok(waited <= 20, `${waited} changes have waited for the cluster`);
      assert.equal((await tree.run(tree.writer.getattr(tree.top))).size, 0);
    });
  }

  it('changes a listed tree ahead of the cluster', async () => {
    const tree = await ColdTree.of([9, 9], 2);
    await tree.run(tree.walk(tree.top, async () => undefined));
    for (const ino of tree.files.toReversed()) {
      await tree.run(tree.reader.commit([setAttr(ino, { uid: 5 })]));
      await tree.cluster.timers.advance(1);
    }
    const waited = tree.files.length - tree.reader.stats().changesAhead;
    assert.ok(waited <= 15, `${waited} of 182 changes have waited for the cluster`);
  });

  it('does not mislead the guesses for a later `mv *`', async () => {
    const tree = await reversedTree([200], 0);
    const { reader, top, cluster } = tree;
    await tree.run(tree.walk(top, async () => undefined));
    for (const { name } of await tree.run(tree.list(top))) {
      await tree.run(reader.commit([rename(top, text(name), top, `x${text(name)}`)]));
      await cluster.timers.advance(1);
    }
    const waited = 200 - reader.stats().changesAhead;
    assert.ok(waited <= 10, `${waited} of 200 renames have waited for the cluster`);
  });

  it('does not mislead the guesses for a later `tar c`', async () => {
    const tree = await reversedTree([3], 9);
    await tree.run(tree.readAll());
    const [first] = await subdirectories(tree);
    const files = (await tree.run(tree.list(first!))).map(({ attr }) => attr);
    tree.reader.filesAfter(files[0]!, 3);
    assert.deepEqual(tree.reader.filesAfter(files[4]!, 3), files.slice(5, 8));
  });
});

it('a second pass through a tree is not taken for steps back', async () => {
  const tree = await ColdTree.of([6, 6], 5);
  const files: Attr[] = [];
  await tree.run(tree.walk(tree.top, async ({ attr }) => isDirectory(attr) || files.push(attr)));
  for (const first of [3, 1]) {
    for (let at = first; at < files.length; at += 5) {
      assert.deepEqual(tree.reader.filesAfter(files[at]!, 3), files.slice(at + 1, at + 4));
    }
  }
});

describe('rmdir of a directory with entries', () => {
  it('is refused without a commit, until another client has emptied it', async () => {
    const tree = await ColdTree.of([2], 1);
    const { reader, writer, top, cluster } = tree;
    const [full, own] = await subdirectories(tree);
    await tree.run(reader.commit([mkfile(own!, 'new')]));
    await cluster.timers.advance(100);
    const commits = cluster.count('commit');
    await assert.rejects(tree.run(reader.commit([rmdir(top, 'd0')])), { code: 'ENOTEMPTY' });
    assert.equal(commits(), 0);
    await assert.rejects(tree.run(reader.commit([rmdir(top, 'f0')])), { code: 'ENOTDIR' });
    await tree.run(writer.commit([unlink(full!, 'f0')]));
    await tree.run(reader.commit([rmdir(top, 'd0')]));
    assert.deepEqual(await subdirectories(tree), [own]);
  });
});

it('directories are asked for again if a request has brought nothing', async () => {
  let refusals = 0;
  const policy = policyWith((usual) => ({
    grants: (session, occasion) =>
      occasion.kind === 'traversal' && refusals-- > 0 ? [] : usual.grants(session, occasion),
  }));
  const tree = await ColdTree.of([150], 2, {}, policy);
  await tree.run(tree.walk(tree.top, async () => undefined));
  refusals = 1;
  const waited = await waitsOf(tree, tree.top, ({ attr }) =>
    tree.reader.commit([setAttr(attr.ino, { uid: 5 })]),
  );
  assert.ok(waited <= 15, `${waited} of 452 changes have waited for the cluster`);
});

describe('two clients that divide a tree', () => {
  it('seldom recall directories from each other', async () => {
    const tree = await ColdTree.of([40, 8], 2);
    const shares = await subdirectories(tree);
    const chown = async (client: MetaClient, directory: Ino): Promise<void> => {
      for (const { attr } of await tree.list(directory, client)) {
        await client.commit([setAttr(attr.ino, { uid: 5 })]);
        await tree.cluster.timers.sleep(1);
        if (isDirectory(attr)) await chown(client, attr.ino as Ino);
      }
    };
    const work = async (client: MetaClient, first: number): Promise<void> => {
      for (let at = first; at < shares.length; at += 2) await chown(client, shares[at]!);
    };
    await tree.run(Promise.all([tree.reader, tree.writer].map(work)));
    const recalls = tree.reader.stats().delegationsRecalled + tree.writer.stats().delegationsRecalled;
    assert.ok(recalls <= 6, `${recalls} recalls for 360 directories`);
    for (const ino of tree.files.slice(2)) assert.equal((await tree.run(tree.reader.getattr(ino))).uid, 5);
  });

  it('are rivals for a second after the recall of a guess, unless the run pauses', () => {
    const rivalry = (stepsMs: readonly number[]): boolean[] => {
      let nowMs = 0;
      const guesses = new Guesses({ nowMs: () => nowMs, delegations: { holds: (ino) => ino !== 4 } });
      for (const ino of [1, 2, 3, 4]) guesses.add(ino, nowMs);
      guesses.reach(1);
      assert.deepEqual(guesses.recalled([1]), [], 'it was changed, and is no guess any more');
      assert.deepEqual(guesses.recalled([2]), [2, 3]);
      return stepsMs.map((stepMs) => {
        nowMs += stepMs;
        guesses.reach(1);
        return guesses.hasRival;
      });
    };
    assert.deepEqual(rivalry(Array(6).fill(190)), [true, true, true, true, true, false]);
    assert.deepEqual(rivalry([10, 300, 10]), [true, false, false]);
  });
});
