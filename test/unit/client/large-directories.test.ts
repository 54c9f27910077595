import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../src/base/limits.ts';
import { WINDOW_ENTRIES_MIN } from '../../../src/client/meta/read-ahead/entry-walks.ts';
import type { GetAttrRequest } from '../../../src/gen/ringfs/v1/meta.ts';
import { DelegationTable } from '../../../src/server/meta/leader/coherence/delegation-table.ts';
import {
  BURST_GAP_MS_MAX,
  FILES_PER_COMMIT,
  FREE_FILES,
  GrantChoice,
} from '../../../src/server/meta/leader/coherence/policy/grant-choice.ts';
import {
  FILES_PER_UPGRADE,
  STEADY_READER_MS,
} from '../../../src/server/meta/leader/coherence/policy/shared-files-choice.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import { ColdTree, subdirectories } from '../../support/meta/cold-tree.ts';
import { large, ORDERS } from '../../support/meta/large-directory.ts';
import { plantParts } from '../../support/meta/planted-parts.ts';
import { idleLeader } from '../../support/meta/policies.ts';
import {
  bytes,
  mkdir,
  mkfile,
  rename,
  rmdir,
  setAttr,
  unlink,
} from '../../support/namespace/namespace-ops.ts';

describe('a program that has listed only the names of a large directory', () => {
  for (const [order, arrange] of Object.entries(ORDERS)) {
    it(`removes its files ${order} with few reads`, async () => {
      const { tree, reader, top, entries, list, lookUp } = await large(2000);
      await list(false);
      const before = tree.reads();
      for (const entry of arrange(entries)) {
        await tree.run(lookUp([entry]).then(() => reader.commit([unlink(top, entry.name)])));
      }
      assert.ok(tree.reads() - before <= 10, `${tree.reads() - before} reads`);
    });
  }

  it('shares its requests with programs beside it', async () => {
    const { tree, entries, list, lookUp } = await large(2000);
    await list(false);
    const before = tree.reads();
    await tree.run(Promise.all([0, 1, 2, 3].map((own) => lookUp(entries.filter((_, at) => at % 4 === own)))));
    assert.ok(tree.reads() - before <= 10, `${tree.reads() - before} reads`);
  });

  it('gets no further window if it goes on in large steps', async () => {
    const { tree, entries, list, lookUp, cached } = await large(2000);
    await list(false);
    const some = entries.filter((_, at) => at < 2 || at % 400 === 0);
    await tree.run(lookUp(some));
    assert.equal(cached(), some.length + WINDOW_ENTRIES_MIN);
  });

  it('sees the change of a file whose attributes came in advance', async () => {
    const { tree, writer, reader, entries, list, lookUp } = await large(500);
    await list(false);
    await tree.run(lookUp(entries.slice(0, 2)));
    const { ino } = entries[9]!;
    assert.ok(reader.watches(ino));
    await tree.run(writer.commit([setAttr(ino, { uid: 5 })]));
    assert.equal((await tree.run(reader.getattr(ino))).uid, 5);
  });

  it('gets no file in advance that was moved away', async () => {
    const { tree, writer, reader, top, entries, list, lookUp } = await large(500);
    await list(false);
    await tree.run(lookUp(entries.slice(0, 2)));
    await tree.run(writer.commit([rename(top, entries[9]!.name, ROOT_INO, 'taken')]));
    await tree.run(writer.commit([unlink(top, entries[0]!.name)]));
    for (const { ino } of entries.slice(2, 9)) await tree.run(writer.commit([setAttr(ino, { uid: 5 })]));
    assert.ok(!reader.watches(entries[8]!.ino));
    await tree.run(lookUp(entries.slice(2, 5)));
    assert.deepEqual(
      [8, 9].map((at) => reader.watches(entries[at]!.ino)),
      [true, false],
    );
  });

  it('lists the attributes in the end, if the leader is of the last release', async () => {
    const { tree, cluster, entries, list, lookUp } = await large(2000);
    const { onDeliver } = cluster.network;
    cluster.network.onDeliver = (message) => {
      if (message.body.$case === 'getAttr') (message.body.value as GetAttrRequest).next = undefined;
      return onDeliver?.(message);
    };
    await list(false);
    await tree.run(lookUp(entries));
    assert.ok(tree.reads() < 150, `${tree.reads()} reads`);
  });

  it('changes its subdirectories by inode ahead of the cluster, also after another mount', async () => {
    const { tree, writer, reader, top, cluster, entries, list } = await large(1100, mkdir);
    await list(false);
    for (const client of [reader, writer]) {
      const before = client.stats().changesAhead;
      const work = async () => {
        for (const { name, ino } of entries) {
          await client.lookup(top, bytes(name));
          await tree.list(ino, client);
          if (client === reader) await client.commit([mkfile(ino, 'f')]);
          else await client.commit([unlink(ino, 'f')]).then(() => client.commit([rmdir(top, name)]));
          await cluster.timers.sleep(1);
        }
        await cluster.timers.sleep(2000);
      };
      await tree.run(work());
      const waited = entries.length * (client === reader ? 1 : 2) - (client.stats().changesAhead - before);
      assert.ok(waited <= 100, `${waited} changes have waited for the cluster`);
    }
  });
});

describe('a writer in a large directory', () => {
  it('leaves the leases of a reader, until it changes many of its files', async () => {
    const { tree, writer, reader, top, cluster, entries, list, cached } = await large(2 * FREE_FILES);
    await list(true);
    const third = await cluster.leased('third', { worksAhead: true });
    for (const [own, client] of [writer, third].entries()) {
      for (let i = 0; i < 12; i++) {
        await tree.run(client.commit([mkfile(top, `slow${own}-${i}`)]));
        assert.ok(await tree.run(reader.lookup(top, bytes(`slow${own}-${i}`))));
        await cluster.timers.advance(2 * BURST_GAP_MS_MAX);
      }
      assert.equal(cached(), entries.length);
      const burst = async () => {
        for (let i = 0; i < 100; i++) await client.commit([mkfile(top, `fast${own}-${i}`)]);
      };
      await tree.run(burst());
      assert.equal(cached(), entries.length);
      assert.ok(client.isExclusive(top));
      const reclaims = cluster.count('reclaim');
      await tree.run(tree.list(top, client));
      await cluster.timers.advance(STEADY_READER_MS);
      for (const { ino } of entries.slice(0, 100)) {
        await tree.run(client.commit([setAttr(ino, { uid: own })]));
      }
      assert.equal(cached(), 0);
      assert.ok(reclaims() <= (2 * entries.length) / FILES_PER_UPGRADE, `${reclaims()} reclaims`);
      await list(true);
    }
  });

  it('gets both directories of its renames, and the leader seldom counts their files', async (t) => {
    const timers = new VirtualTimers();
    const files = FREE_FILES + 100 * FILES_PER_COMMIT;
    const sharedFiles = t.mock.fn((_directory, _session, most) => Math.min(files, most));
    const choice = new GrantChoice(idleLeader({ timers, sharedFiles }), () => false);
    const isGranted = (ino: number) => choice.choose(7, { kind: 'request', directories: [ino] }).length > 0;
    let commits = 0;
    while (![1, 2].every(isGranted) && ++commits < 1000) {
      await timers.advance(10);
    }
    assert.deepEqual([commits, sharedFiles.mock.callCount()], [200, 10]);
  });

  it('does not make the leader look at its own files for each reclaim', async (t) => {
    let looked = 0;
    plantParts(t.mock, {
      DelegationTable: class extends DelegationTable {
        override holderOf(ino: number) {
          looked++;
          return super.holderOf(ino);
        }
      },
    });
    const { tree, writer, reader, top, cluster } = await large(2000);
    const reclaims = cluster.count('reclaim');
    looked = 0;
    for (let i = 0; i < 10; i++) {
      await tree.run(reader.getattr(top));
      await tree.run(writer.commit([mkfile(top, `new${i}`)]));
      await cluster.timers.advance(1000);
    }
    assert.equal(reclaims(), 10);
    assert.ok(looked < 3000, `${looked} inodes`);
  });

  it('lists its names once, also if another mount changes it meanwhile', async () => {
    const { tree, writer, reader, top, cluster, cached } = await large(8 * READDIR_ENTRIES_MAX);
    const pages = cluster.count('readDir');
    const { onDeliver } = cluster.network;
    cluster.network.onDeliver = (message) => {
      const isThird = message.kind === 'request' && message.body.$case === 'readDir' && pages() === 2;
      if (isThird) void writer.commit([mkfile(top, 'rival')]);
      return onDeliver?.(message);
    };
    for (let i = 0; i < 200; i++) {
      assert.equal(await tree.run(reader.lookup(top, bytes(`new${i}`))), undefined);
      await tree.run(reader.commit([mkfile(top, `new${i}`)]));
    }
    assert.ok(pages() >= 9 && pages() <= 11, `${pages()} pages`);
    assert.equal(cached(), 0);
  });
});

it('a few changes in a large tree leave most leases of its reader, and a walk needs few reclaims', async () => {
  const tree = await ColdTree.of([600], 4);
  await tree.run(tree.walk(tree.top, async () => undefined));
  const directories = await subdirectories(tree);
  const reclaims = tree.cluster.count('reclaim');
  for (let i = 0; i < 6; i++) await tree.run(tree.writer.commit([mkfile(directories[100 * i]!, 'new')]));
  const kept = directories.filter((ino) => tree.reader.watches(ino)).length;
  assert.ok(kept >= 480, `${kept} directories`);
  for (const directory of directories) await tree.run(tree.writer.commit([mkfile(directory, 'g')]));
  assert.ok(reclaims() <= 25, `${reclaims()} reclaims`);
});
