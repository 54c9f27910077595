import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES } from '../../../src/base/bytes.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { F_RDLCK, F_UNLCK, S_IFDIR } from '../../../src/base/posix.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { DIRECTORIES_PER_MISS, RUN_PAUSE_MS } from '../../../src/client/meta/read-ahead/changed-trees.ts';
import { BATCH_BURST_MAX } from '../../../src/client/meta/write-behind/log/batch-pace.ts';
import type { ListedEntry } from '../../../src/client/vfs/listing.ts';
import type { Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { ColdTree, subdirectories, waitsOf } from '../../support/meta/cold-tree.ts';
import { lockAll, mkfile, rename, rmdir, setAttr, text } from '../../support/namespace/namespace-ops.ts';

const ROUNDS = 6;

/** The two clients change all inodes in turns. Returns the changes that waited, for each round. */
async function waitsByRound(tree: ColdTree, restMs: number, round = chownAll): Promise<number[]> {
  const waits: number[] = [];
  for (let uid = 1; uid <= ROUNDS; uid++) {
    waits.push(await round(tree, uid));
    await tree.cluster.timers.advance(restMs);
    [tree.reader, tree.writer] = [tree.writer, tree.reader];
  }
  return waits;
}

const chownAll = (tree: ColdTree, uid: number): Promise<number> =>
  waitsOf(tree, tree.top, ({ attr }: ListedEntry) => {
    assert.equal(attr.uid, uid - 1);
    return tree.reader.commit([setAttr(attr.ino, { uid })]);
  });

/** As `chmod -R` does, it looks each name up, and changes a directory before it lists it. */
async function changeTopDown(tree: ColdTree, directory: Ino, uid: number): Promise<void> {
  const { reader, cluster } = tree;
  for (const { name, type } of (await reader.readdir(directory, EMPTY_BYTES, 100, true)).entries) {
    const attr = (await reader.lookup(directory, name))!;
    assert.equal(attr.uid, uid - 1);
    await reader.commit([setAttr(attr.ino, { uid })]);
    await cluster.timers.sleep(1);
    if (type === S_IFDIR) await changeTopDown(tree, attr.ino as Ino, uid);
  }
}

for (const restMs of [0, 20_000]) {
  describe(`work that goes back and forth between two clients, with rests of ${restMs} ms`, () => {
    it('is done ahead of the cluster in a directory, each time', async () => {
      const waits = await waitsByRound(await ColdTree.of([], 200), restMs);
      assert.ok(Math.max(...waits) <= 15, `${waits} of 200 changes have waited`);
    });

    it('is done ahead of the cluster in a tree, each time', async () => {
      const waits = await waitsByRound(await ColdTree.of([12, 2, 3], 3), restMs);
      assert.ok(Math.max(...waits) <= 90, `${waits} of 435 changes have waited`);
    });

    it('is done ahead of the cluster in a tree from the top down, each time', async () => {
      const waits = await waitsByRound(await ColdTree.of([10, 10], 5), restMs, async (tree, uid) => {
        const before = tree.reader.stats().changesAhead;
        await tree.run(changeTopDown(tree, tree.top, uid));
        return 665 - (tree.reader.stats().changesAhead - before);
      });
      assert.ok(Math.max(...waits) <= 20, `${waits} of 665 changes have waited`);
    });
  });
}

/** Runs `change` for each name of `top`, at the pace of a program. Counts those that waited. */
async function waitsFor(tree: ColdTree, change: (name: string) => Op): Promise<number> {
  const { reader, cluster } = tree;
  const entries = await tree.run(tree.list(tree.top));
  const before = reader.stats().changesAhead;
  for (const { name } of entries) {
    await tree.run(reader.lookup(tree.top, name));
    await tree.run(reader.commit([change(text(name))]));
    await cluster.timers.advance(1);
  }
  return entries.length - (reader.stats().changesAhead - before);
}

describe('many subdirectories of one directory', () => {
  it('are renamed ahead of the cluster by two clients in turns, and then removed', async () => {
    const tree = await ColdTree.of([300], 0);
    const waits: number[] = [];
    for (let round = 0; round < 3; round++) {
      waits.push(await waitsFor(tree, (name) => rename(tree.top, name, tree.top, `${round}${name}`)));
      [tree.reader, tree.writer] = [tree.writer, tree.reader];
    }
    waits.push(await waitsFor(tree, (name) => rmdir(tree.top, name)));
    assert.ok(Math.max(...waits) <= 15, `${waits} of 300 changes have waited`);
    assert.deepEqual((await tree.run(tree.writer.readdir(tree.top, EMPTY_BYTES, 1, false))).entries, []);
  });

  it('are removed in few batches, although each `rm -r` calls statfs', async () => {
    const tree = await ColdTree.of([100], 0);
    const { writer, top } = tree;
    const [{ batches }, { inodes }] = [writer.stats(), await tree.run(writer.statfs())];
    await tree.run(writer.commit([mkfile(top, 'new')]));
    assert.equal((await tree.run(writer.statfs())).inodes, inodes + 1);
    for (let i = 0; i < 100; i++) {
      await tree.run(writer.statfs());
      await tree.run(writer.commit([rmdir(top, `d${i}`)]));
    }
    const sent = writer.stats().batches - batches;
    assert.ok(sent <= 5 + BATCH_BURST_MAX, `${sent} batches`);
  });

  for (const [pauseMs, delegationsMax] of [
    [RUN_PAUSE_MS, 1],
    [10, 1 + DIRECTORIES_PER_MISS],
  ] as const) {
    it(`go to a client in proportion to its renames, ${pauseMs} ms apart`, async () => {
      const tree = await ColdTree.of([100, 2], 0);
      await tree.run(tree.list(tree.top));
      for (const name of ['d1', 'd2']) {
        await tree.run(tree.reader.commit([rename(tree.top, name, tree.top, `${name}.old`)]));
        await tree.cluster.timers.advance(pauseMs);
      }
      await tree.cluster.timers.advance(100);
      const { delegations } = tree.reader.stats();
      assert.ok(delegations <= delegationsMax, `${delegations} delegations`);
    });
  }
});

describe('the files of another client', () => {
  it('are locked ahead of the cluster, one after the other', async () => {
    const tree = await ColdTree.of([], 100);
    await tree.run(tree.list(tree.top));
    for (const ino of tree.files) {
      for (const type of [F_RDLCK, F_UNLCK]) {
        await tree.run(tree.reader.commit([lockAll(ino, type, true)]));
      }
    }
    const { locksAhead } = tree.reader.stats();
    assert.ok(locksAhead >= 180, `${locksAhead} of 200 requests were answered ahead`);
  });

  it('are listed again with one request for each directory that it has changed', async () => {
    const tree = await ColdTree.of([4, 4, 4], 4);
    const walk = (): Promise<number> => tree.walk(tree.top, async () => undefined);
    const [entries, reads] = [await tree.run(walk()), tree.reads()];
    const directories = new Set([tree.top]);
    for (const ino of tree.files) directories.add((await tree.run(tree.reader.getattr(ino))).parent as Ino);
    for (const ino of directories) await tree.run(tree.writer.commit([mkfile(ino, 'new')]));
    await tree.cluster.timers.advance(20_000);
    const before = tree.reads();
    const again = walk();
    const roundTrips = await tree.roundTrips(again);
    assert.equal(await again, entries + directories.size);
    assert.ok(tree.reads() - before <= reads + 1, `${tree.reads() - before} requests`);
    assert.ok(roundTrips <= 40, `${roundTrips} round trips for 85 directories`);
  });
});

describe('two clients that make files in random directories at the same time', () => {
  it('stop recalling the directories from each other', async () => {
    const tree = await ColdTree.of([32], 0);
    const { timers } = tree.cluster;
    const directories = await subdirectories(tree);
    const work = async (client: MetaClient, seed: number): Promise<void> => {
      const random = seededRandom(seed);
      for (let i = 0; i < 1_000; i++) {
        await client.commit([mkfile(directories[random.below(32)]!, `${seed}-${i}`)]);
        await timers.sleep(1);
      }
    };
    await tree.run(Promise.all([work(tree.reader, 1), work(tree.writer, 2)]));
    const recalls = tree.reader.stats().delegationsRecalled + tree.writer.stats().delegationsRecalled;
    assert.ok(recalls <= 150, `${recalls} recalls for 2,000 files`);
  });
});
