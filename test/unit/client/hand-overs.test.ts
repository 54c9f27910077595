import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../src/base/ids.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { ColdTree } from '../../support/meta/cold-tree.ts';
import { mkfile, setAttr } from '../../support/namespace/namespace-ops.ts';

const ROUNDS = 6;

/** The two clients change all inodes in turns. Returns the changes that waited, for each round. */
async function waitsByRound(tree: ColdTree, restMs: number): Promise<number[]> {
  const { timers } = tree.cluster;
  const waits: number[] = [];
  for (let uid = 1; uid <= ROUNDS; uid++) {
    const { reader } = tree;
    const before = reader.stats().changesAhead;
    const changes = await tree.run(
      tree.walk(tree.top, async ({ attr }) => {
        assert.equal(attr.uid, uid - 1);
        await reader.commit([setAttr(attr.ino, { uid })]);
        await timers.sleep(1);
      }),
    );
    waits.push(changes - (reader.stats().changesAhead - before));
    await timers.advance(restMs);
    [tree.reader, tree.writer] = [tree.writer, tree.reader];
  }
  return waits;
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
  });
}

describe('two clients that make files in random directories at the same time', () => {
  it('stop recalling the directories from each other', async () => {
    const tree = await ColdTree.of([32], 0);
    const { timers } = tree.cluster;
    const entries = await tree.run(tree.list(tree.top));
    const directories = entries.flatMap(({ attr }) => (isDirectory(attr) ? [attr.ino as Ino] : []));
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
