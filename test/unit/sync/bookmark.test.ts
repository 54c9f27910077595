import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { Files } from '../../../src/client/files/files.ts';
import { asPerson } from '../../../src/client/files/person/as-person.ts';
import { identityOf } from '../../../src/core/access/person.ts';
import { DIRECTORIES_OF_FILE_MAX } from '../../../src/core/namespace/limits.ts';
import { BookmarkFile } from '../../../src/daemon/sync/bookmark-file.ts';
import type { Bookmark } from '../../../src/sync/bookmark.ts';
import { RemoteTree } from '../../../src/sync/remote-tree.ts';
import { Cluster } from '../../support/mount/vfs-fixture.ts';
import { DiskFixture } from '../../support/sync/disk-fixture.ts';
import { Laptop } from '../../support/sync/laptop.ts';

const DIRECTORIES = 4;
const WHOLE = 1 + DIRECTORIES;

/** A laptop that has uploaded its folder. Each of its runs is a new process. */
async function uploaded(keepSeconds = 60) {
  const cluster = new Cluster();
  cluster.meta.keepHistory(keepSeconds);
  const [laptop, { files: other }] = [new Laptop(cluster), new Laptop(cluster)];
  await other.mkdir('/shared');
  for (let i = 0; i < DIRECTORIES; i++) laptop.folder.write(`${i}/f`, 'old');
  const clock = { sec: 0, nsec: 0 };
  let stored: Bookmark | undefined;
  const store = {
    read: () => stored,
    write(bookmark: Bookmark | undefined): void {
      stored = bookmark;
    },
  };
  let listings = 0;
  cluster.meta.hooks.beforeRead = (client, method) => {
    if (client === laptop.mount.meta && method === 'readdir') listings++;
  };
  /** The steps and problems of a run, and how many directories of the cluster it has listed. */
  const run = async (): Promise<[string[], number]> => {
    listings = 0;
    laptop.kept = new RemoteTree(laptop.files, '/shared', { wallTime: () => clock }, store);
    const { steps, problems } = await laptop.sync().run();
    const changes = steps.filter(({ action }) => action !== 'record');
    const lines = changes.map(({ action, path }) => `${action} ${path}`);
    return [[...lines, ...problems.map(({ path }) => `skip ${path}`)], listings];
  };
  const become = (...groups: number[]): void => {
    const { meta, vfs: files } = laptop.mount;
    laptop.files = new Files(asPerson({ meta, files }, identityOf(7, 7, groups)), { uid: 7, gid: 7 });
  };
  await run();
  return { cluster, laptop, other, clock, run, become };
}

describe('a sync that begins at its bookmark', () => {
  it('lists nothing after its first upload, and later only what has changed', async () => {
    const { laptop, other, run } = await uploaded();
    assert.deepEqual(await run(), [[], 0]);
    await other.write('/shared/3/f', 'new');
    assert.deepEqual(await run(), [['download 3/f'], 1]);
    assert.deepEqual(await run(), [[], 0]);
    laptop.folder.write('1/f', 'mine');
    assert.deepEqual(await run(), [['upload 1/f'], 0]);
    assert.deepEqual(await run(), [[], 1]);
    assert.deepEqual(await run(), [[], 0]);
  });

  it('walks the tree without history, after an expiry, and after a week', async () => {
    assert.deepEqual(await (await uploaded(0)).run(), [[], WHOLE]);
    const { cluster, other, clock, run } = await uploaded();
    await other.remove('/shared/3/f');
    await cluster.meta.dropMoments();
    assert.deepEqual(await run(), [['remove-local 3/f'], WHOLE]);
    clock.sec += 6 * 86_400;
    assert.deepEqual(await run(), [[], 0]);
    clock.sec += 86_400;
    assert.deepEqual(await run(), [[], WHOLE]);
  });

  it('lists a directory whose entries are not those of the index', async () => {
    const { laptop, other, run } = await uploaded();
    laptop.index.delete('2/f');
    laptop.folder.delete('2/f');
    assert.deepEqual(await run(), [['download 2/f'], 1]);
    laptop.folder.write('0/.ringfsignore', 'hidden\n.ringfsignore\n');
    await other.write('/shared/0/hidden', 'text');
    assert.deepEqual(await run(), [[], 1]);
    laptop.folder.delete('0/.ringfsignore');
    assert.deepEqual(await run(), [['download 0/hidden'], 1]);
  });

  it('lists a directory whose file has more directories than the journal names', async () => {
    const { other, run } = await uploaded();
    await other.write('/0/f', 'old', { parents: true });
    for (let i = 1; i < DIRECTORIES_OF_FILE_MAX; i++) {
      await other.mkdir(`/${i}`);
      await other.link('/0/f', `/${i}/f`);
    }
    await other.link('/0/f', '/shared/0/linked');
    assert.deepEqual(await run(), [['download 0/linked'], 1]);
    await other.setAttributes('/0/f', { size: 1 });
    assert.deepEqual(await run(), [['download 0/linked'], 1]);
  });

  it('finds what has changed while a directory was closed to its user', async () => {
    const { other, run, become } = await uploaded();
    await other.write('/shared/0/deep/f', 'old', { parents: true });
    await other.setAttributes('/shared/1', { gid: 8, mode: 0o750 });
    become(8);
    await run();
    await other.setAttributes('/shared/0', { mode: 0o700 });
    await other.write('/shared/0/deep/f', 'new');
    assert.deepEqual((await run())[0], ['skip 0']);
    await other.setAttributes('/shared/0', { mode: 0o755 });
    assert.deepEqual((await run())[0], ['download 0/deep/f']);
    become();
    await other.write('/shared/1/f', 'new');
    assert.deepEqual((await run())[0], ['skip 1']);
    become(8);
    assert.deepEqual((await run())[0], ['download 1/f']);
  });
});

describe('the file of a bookmark', () => {
  it('keeps it, and has none if it is damaged or of a later release', (t) => {
    const file = new DiskFixture(t).at('bookmark.json');
    const bookmark: Bookmark = { ino: 2, reader: '', sec: 1, cursor: 'c', listings: [['__proto__', 'd']] };
    new BookmarkFile(file).write(bookmark);
    assert.deepEqual(new BookmarkFile(file).read(), { format: 1, ...bookmark });
    new BookmarkFile(file).write(undefined);
    assert.equal(new BookmarkFile(file).read(), undefined);
    for (const text of ['{"form', JSON.stringify({ ...bookmark, format: 2 })]) {
      writeFileSync(file, text);
      assert.equal(new BookmarkFile(file).read(), undefined);
    }
  });
});
