import assert from 'node:assert/strict';
import { describe } from 'node:test';
import { deferred } from '../../../src/base/async.ts';
import { FsError } from '../../../src/base/errno.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import type { Snapshot } from '../../../src/gen/ringfs/v1/namespace.ts';
import { BlockLost, type BlockRange } from '../../../src/ports/block-service.ts';
import { BlocksMissing } from '../../../src/ports/meta-service.ts';
import type { BackupSite } from '../../support/meta/backup-site.ts';
import { named, test } from '../../support/meta/backup-test.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const FILE_BYTES = 2_000;

/** Makes /src/b/0 and so on. Their pack has one more file's bytes. */
async function addPackedFiles(backups: BackupSite, count: number): Promise<void> {
  const { site } = backups;
  const pack = backups.extent(0, (count + 1) * FILE_BYTES);
  for (let at = 0; at < count; at++) {
    const ino = await site.commit(op.mkfile(await site.ino('/src/b'), `${at}`));
    const place = { length: FILE_BYTES, blockOffset: at * FILE_BYTES, packable: true };
    await site.commit(op.write(ino, [{ ...pack, ...place }]));
  }
}

describe('the backup of a part of the tree', () => {
  test('sends no small file again when its directory moves', async (backups, site) => {
    await addPackedFiles(backups, 20);
    await backups.create();
    await site.move('/src/b', '/src/a/b');
    assert.equal((await backups.create()).sent.blocks, 3);
  });

  test('fetches the neighbours in a pack together, and nothing else of it', async (backups, site) => {
    await addPackedFiles(backups, 50);
    const [first] = (await site.user.getChunks(await site.ino('/src/b/0'), 0, 1)).chunks[0]!.extents;
    const pack = backups.bytesOf({ ...first!, length: first!.blockLength });
    const ends: number[] = [];
    const read = async (_id: BlockId, { offset, length }: BlockRange) => {
      ends.push(offset + length);
      return pack.subarray(offset, offset + length);
    };
    await backups.create({ blocks: { read } });
    assert.deepEqual([ends[0], Math.max(...ends)], [50 * FILE_BYTES, 50 * FILE_BYTES]);
  });

  test('is restored into one pack, with few requests', async (backups, site, t) => {
    await addPackedFiles(backups, 50);
    const { backup } = await backups.create();
    const gets = t.mock.method(backups.store, 'get');
    await backups.restore(backup, '/copy');
    assert.deepEqual(await site.tree('/copy'), await site.tree('/src'));
    assert.deepEqual(
      [...backups.restored.values()].map(({ data }) => data.length),
      [50_000, 50 * FILE_BYTES],
    );
    assert.ok(gets.mock.callCount() < 20, `${gets.mock.callCount()} requests`);
  });

  test('puts the next pack during a commit, and a collected pack again', async (backups, site, t) => {
    await addPackedFiles(backups, 150);
    const { backup } = await backups.create();
    const puts: string[] = [];
    const hasBothPacks = deferred();
    const put = backups.restored.set.bind(backups.restored);
    t.mock.method(backups.restored, 'set', (...[id, block]: Parameters<typeof put>) => {
      if (block.data.length !== 50_000) puts.push(id);
      if (puts.length === 2) hasBothPacks.resolve();
      return put(id, block);
    });
    const commit = site.admin.commit.bind(site.admin);
    let isRefused = false;
    t.mock.method(site.admin, 'commit', async (...[ops, options]: Parameters<typeof commit>) => {
      if (isRefused || puts.length === 0) return await commit(ops, options);
      isRefused = true;
      await hasBothPacks.promise;
      throw new BlocksMissing(1);
    });
    await backups.restore(backup, '/copy');
    assert.deepEqual(puts, [puts[0], puts[1], puts[0]]);
    assert.deepEqual(await site.tree('/copy'), await site.tree('/src'));
  });

  test('loses one small file to a wrong bit, and is healed by the next one', async (backups, site) => {
    await addPackedFiles(backups, 5);
    const { backup } = await backups.create();
    const [extent] = (await site.user.getChunks(await site.ino('/src/b/3'), 0, 1)).chunks[0]!.extents;
    const bundle = backups.store.objects.get(named(backups, 'data/')[0]!)!;
    bundle[Buffer.from(bundle).indexOf(backups.bytesOf(extent!))]! ^= 1;
    await assert.rejects(backups.restore(backup, '/copy'), /\/copy\/b\/3: data\/.* is damaged/);
    const damaged = new Set<string>();
    await backups.restore(backup, '/part', undefined, damaged);
    assert.deepEqual([...damaged], ['/part/b/3']);
    assert.deepEqual((await backups.verify()).affected[0]!.paths, ['/src/b/3']);
    await backups.create();
    await backups.restore(backup, '/healed');
    assert.deepEqual(await site.tree('/healed'), await site.tree('/src'));
  });

  test('names the files of a lost pack, and saves the others', async (backups) => {
    await addPackedFiles(backups, 2);
    const blocks = { read: (id: BlockId) => Promise.reject(new BlockLost(id)) };
    const { backup, omittedPaths } = await backups.create({ blocks });
    assert.deepEqual([omittedPaths, backup.sums!.files], [['/src/b/0', '/src/b/1'], 2]);
  });

  test('names a directory that its key may not read, and fails if that is the top', async (backups, site, t) => {
    const { snapshots } = site.admin;
    const open = snapshots.open.bind(snapshots);
    let closed = await site.ino('/src/a');
    t.mock.method(snapshots, 'open', (snapshot: Snapshot) => {
      const tree = open(snapshot);
      const readdir = tree.readdir.bind(tree);
      tree.readdir = (ino, ...rest) =>
        ino === closed ? Promise.reject(new FsError('EACCES')) : readdir(ino, ...rest);
      return tree;
    });
    const { backup, omittedPaths } = await backups.create();
    assert.deepEqual([omittedPaths, backup.sums!.files], [['/src/a'], 1]);
    closed = await site.ino('/src');
    await assert.rejects(backups.create(), { code: 'EACCES' });
  });
});
