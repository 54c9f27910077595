import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { Hello } from '../../../src/gen/ringfs/v1/meta.ts';
import type { Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { STEADY_READER_MS } from '../../../src/server/meta/leader/coherence/policy/shared-files-choice.ts';
import { proposeCommand } from '../../../src/server/meta/replica/propose.ts';
import { large } from '../../support/meta/large-directory.ts';
import {
  bytes,
  inline,
  link,
  mkfile,
  rename,
  setAttr,
  setXattr,
  unlink,
  write,
} from '../../support/namespace/namespace-ops.ts';

const FILES = 700;

/** A reader has all files of a directory. Then a client adds one, and has the directory. */
async function begin(how: 'reclaim' | 'grant', { isOld = false } = {}) {
  const scene = await large(FILES);
  const { tree, cluster, top, list } = scene;
  const { onDeliver } = cluster.network;
  cluster.network.onDeliver = (message) => {
    if (isOld && message.body.$case === 'hello') (message.body.value as Hello).lendsFiles = undefined;
    return onDeliver?.(message);
  };
  const holder = how === 'reclaim' ? scene.writer : await cluster.leased('third', { worksAhead: true });
  let made = 0;
  const add = async (client = holder) =>
    (await tree.run(client.commit([mkfile(top, `new${made++}`)]))).results[0]!.ino as Ino;
  const take = async (client: MetaClient) => {
    await tree.run(tree.list(top, client));
    while (!client.isExclusive(top)) await add(client).then(() => cluster.timers.advance(10));
  };
  await list(true);
  await take(holder);
  return { ...scene, holder, add, take };
}

const CHANGES: Record<string, (top: Ino, file: { name: string; ino: Ino }) => Op> = {
  chown: (_, { ino }) => setAttr(ino, { uid: 5 }),
  write: (_, { ino }) => write(ino, [inline(0, 'x')]),
  setxattr: (_, { ino }) => setXattr(ino, 'user.a', bytes('b')),
  link: (top, { ino }) => link(ino, top, 'other'),
  unlink: (top, { name }) => unlink(top, name),
  rename: (top, { name }) => rename(top, name, top, 'other'),
  'rename onto it': (top, { name }) => rename(top, 'new0', top, name),
};

for (const how of ['reclaim', 'grant'] as const) {
  describe(`after a ${how}, the files of a large directory stay lent`, () => {
    it('while the holder makes, writes and renames new ones without a message', async () => {
      const { tree, holder, top, add, cached } = await begin(how);
      const startMs = tree.cluster.timers.nowMs();
      const ino = await add();
      for (const op of [write(ino, [inline(0, 'x')]), link(ino, top, 'a'), rename(top, 'a', top, 'b')]) {
        await tree.run(holder.commit([op]));
      }
      assert.deepEqual([tree.cluster.timers.nowMs() - startMs, cached()], [0, FILES]);
    });

    for (const [what, change] of Object.entries(CHANGES)) {
      it(`but for the file of a ${what}`, async () => {
        const { tree, holder, reader, top, entries, cached } = await begin(how);
        const { ino } = entries[3]!;
        assert.ok(!holder.isExclusive(ino));
        await tree.run(holder.commit([change(top, entries[3]!)]));
        assert.deepEqual(
          [holder.hasPendingChange(ino), reader.watches(ino), cached()],
          [true, false, FILES - 1],
        );
      });
    }
  });
}

describe('a file that a holder has made beside lent files', () => {
  it('is recalled from a client that has read it under a loan', async () => {
    const { tree, holder, reader, add } = await begin('reclaim');
    const ino = await add();
    await tree.run(reader.getattr(ino));
    await add();
    await tree.run(holder.commit([setAttr(ino, { uid: 5 })]));
    assert.equal((await tree.run(reader.getattr(ino))).uid, 5);
  });

  it('is recalled from a client that has read it between two grants', async () => {
    const { tree, holder, reader, add, take } = await begin('reclaim');
    const ino = await add();
    await add(reader);
    await tree.run(reader.getattr(ino));
    await take(holder);
    assert.ok(reader.watches(ino));
    await tree.run(holder.commit([setAttr(ino, { uid: 5 })]));
    assert.equal((await tree.run(reader.getattr(ino))).uid, 5);
  });
});

describe('a grant of a large directory', () => {
  it('recalls all files for a client that knows no lent files', async () => {
    assert.equal((await begin('grant', { isOld: true })).cached(), 0);
  });

  it('recalls all files for a client that removes names', async () => {
    const { tree, reader, writer, top, entries, cluster, list } = await large(FILES);
    const reclaims = cluster.count('reclaim');
    await list(true);
    for (const { name } of entries.slice(0, 30)) await tree.run(reader.commit([unlink(top, name)]));
    assert.deepEqual([reclaims(), writer.watches(entries[99]!.ino)], [0, false]);
  });

  it('takes the file of another holder from its own client', async () => {
    const { tree, holder, reader, top, cluster, add, cached } = await begin('reclaim');
    const foreign = await add(reader);
    await tree.run(holder.getattr(foreign));
    await tree.run(holder.commit([mkfile(ROOT_INO, 'elsewhere')]));
    assert.ok(holder.watches(foreign));
    const value = { session: holder.stats().session, inos: [top] };
    await tree.run(proposeCommand(cluster.member(0).replica, { $case: 'delegate', value }));
    await cluster.timers.advance(20);
    assert.deepEqual([holder.watches(foreign), reader.watches(foreign), cached()], [false, true, FILES]);
  });
});

it('the files of a small directory stay lent only to a steady reader', async () => {
  const { tree, writer, top, cluster, list, cached } = await large(10);
  const kept: number[] = [];
  for (const pauseMs of [STEADY_READER_MS, STEADY_READER_MS / 2, STEADY_READER_MS / 2, STEADY_READER_MS]) {
    await list(true);
    await cluster.timers.advance(pauseMs);
    await tree.run(writer.commit([mkfile(top, `new${kept.length}`)]));
    kept.push(cached());
  }
  assert.deepEqual(kept, [0, 10, 10, 0]);
});

it('a listing after a change asks only for the attributes that were recalled', async () => {
  const { tree, holder, top, cluster, entries, add } = await begin('reclaim');
  const made = await add();
  for (const { ino } of entries.slice(0, 2)) await tree.run(holder.commit([setAttr(ino, { uid: 5 })]));
  const [pages, before] = [cluster.count('readDir'), tree.reads()];
  const attrs = (await tree.run(tree.list(top))).map(({ attr }) => attr);
  assert.equal(attrs.filter(({ uid }) => uid === 5).length, 2);
  assert.ok(attrs.some(({ ino }) => ino === made));
  assert.deepEqual([attrs.length, pages()], [FILES + 2, 0]);
  assert.ok(tree.reads() - before <= 4, `${tree.reads() - before} reads`);
});
