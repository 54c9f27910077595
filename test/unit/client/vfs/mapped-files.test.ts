import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_RDONLY } from '../../../../src/base/posix.ts';
import {
  bytes,
  Cluster,
  createFile,
  errnoOf,
  gate,
  ROOT,
  readAll,
  SMALL,
  settle,
  text,
  USER,
} from '../../../support/mount/vfs-fixture.ts';

const PAGE = 'p'.repeat(40);
const LOCK = { owner: 1n, flock: true, first: 0n, last: 2n ** 63n - 1n, pid: 9 };

/** The kernel has written one page of d/f back. A program has locked another file. */
async function mappedFile({ isClosed = true } = {}) {
  const cluster = new Cluster();
  const [mount, { vfs: other }] = [cluster.mount(SMALL), cluster.mount(SMALL)];
  const { vfs } = mount;
  const lock = await createFile(vfs, 'lock');
  await vfs.setlk(USER, lock.ino, lock.handle, { ...LOCK, type: 'write' }, false);
  const directory = (await vfs.mkdir(ROOT, ROOT_INO, bytes('d'), 0o755)).ino as Ino;
  const { ino, handle } = await createFile(vfs, 'f', undefined, directory);
  if (isClosed) await vfs.flush(ROOT, ino, handle);
  const writePage = (index: number) =>
    vfs.write(ROOT, ino, handle, index * PAGE.length, bytes(PAGE), { fromPageCache: true });
  await writePage(0);
  const seen = async () => text(await readAll(other, ino, (await other.open(ROOT, ino, O_RDONLY)).handle));
  const rename = () => vfs.rename(USER, directory, bytes('f'), directory, bytes('g'), 0);
  return { ...mount, lock, ino, writePage, seen, rename };
}

const ANNOUNCEMENTS: Record<string, (scene: Awaited<ReturnType<typeof mappedFile>>) => Promise<unknown>> = {
  'a rename': ({ rename }) => rename(),
  'a link': ({ vfs, ino }) => vfs.link(USER, ino, ROOT_INO, bytes('g')),
  'a rename of the directory': ({ vfs }) => vfs.rename(USER, ROOT_INO, bytes('d'), ROOT_INO, bytes('e'), 0),
  'a new marker': ({ vfs }) => vfs.symlink(USER, ROOT_INO, bytes('current'), bytes('d')),
  'a removed marker': ({ vfs }) => vfs.unlink(USER, ROOT_INO, bytes('lock')),
  'a touched marker': ({ vfs, lock }) => vfs.setattr(USER, lock.ino, { mtime: 'now' }),
  'a truncated marker': ({ vfs, lock }) => vfs.setattr(USER, lock.ino, { size: 0 }),
  'a written marker': async ({ vfs, lock }) => {
    await vfs.write(USER, lock.ino, lock.handle, 0, bytes('done'));
    await vfs.flush(USER, lock.ino, lock.handle);
  },
  'an unlock': ({ vfs, lock }) => vfs.setlk(USER, lock.ino, lock.handle, { ...LOCK, type: 'unlock' }, false),
  'the close of a locked file': ({ vfs, lock }) => vfs.release(lock.ino, lock.handle),
};

describe('pages of a map', () => {
  for (const [name, announce] of Object.entries(ANNOUNCEMENTS)) {
    it(`are committed before ${name}`, async () => {
      const scene = await mappedFile();
      await announce(scene);
      assert.equal(await scene.seen(), PAGE);
    });
  }

  it('hold up only the opener while the descriptor is open', async () => {
    const { vfs, seen } = await mappedFile({ isClosed: false });
    await vfs.mkdir(USER, ROOT_INO, bytes('unrelated'), 0o755);
    assert.equal(await seen(), '');
    await vfs.mkdir(ROOT, ROOT_INO, bytes('done'), 0o755);
    assert.equal(await seen(), PAGE);
  });

  it('are awaited while they wait for memory', async () => {
    const { blocks, writePage, rename, seen } = await mappedFile();
    const puts = gate();
    blocks.hooks.beforePut = puts.wait;
    const writes = Array.from({ length: 80 }, (_, index) => writePage(index));
    const renamed = rename();
    await settle();
    puts.open();
    await renamed;
    assert.equal(await seen(), PAGE.repeat(80));
    await Promise.all(writes);
  });

  it('are awaited while the kernel has further ones queued', async () => {
    const { vfs, writePage, rename, seen } = await mappedFile();
    let sent = 1;
    const queuedPages = async () => {
      if (sent < 9) await writePage(sent++);
    };
    vfs.useKernel({ canEvict: () => false, evict: async () => {}, forgotten: () => {}, queuedPages });
    await rename();
    assert.equal(await seen(), PAGE.repeat(9));
  });

  for (const [code, ofOthers] of [
    ['ENOSPC', undefined],
    ['ETIMEDOUT', 'ETIMEDOUT'],
  ] as const) {
    it(`that fail with ${code} get no new name`, async () => {
      const { vfs, blocks, rename } = await mappedFile();
      blocks.hooks.beforePut = () => Promise.reject(new FsError(code));
      assert.equal(await errnoOf(vfs.unlink(USER, ROOT_INO, bytes('lock'))), ofOthers);
      assert.equal(await errnoOf(rename()), code);
    });
  }
});

/** A file whose map has a store that the kernel writes back only when it must drop the page. */
async function hiddenStore({ isMapped = true } = {}) {
  const cluster = new Cluster();
  const [{ vfs }, { vfs: other }] = [cluster.mount(SMALL), cluster.mount(SMALL)];
  const { ino, handle } = await createFile(vfs, 'f');
  await vfs.setattr(ROOT, ino, { size: PAGE.length });
  const drops: Promise<unknown>[] = [];
  vfs.onInvalidate(
    (list) => {
      if (!list.some((each) => each.ino === ino && each.data)) return;
      drops.push(vfs.write(ROOT, ino, handle, 0, bytes(PAGE), { fromPageCache: true }));
    },
    async () => void (await Promise.all(drops)),
  );
  vfs.useKernel({
    canEvict: () => false,
    evict: async () => {},
    forgotten: () => {},
    queuedPages: () => undefined,
    mayShareMap: async (pid) => isMapped && pid === LOCK.pid,
  });
  const lock = (type: 'read' | 'write' | 'unlock', first = 0n, last = LOCK.last) =>
    vfs.setlk(USER, ino, handle, { ...LOCK, flock: false, type, first, last }, false);
  const seen = async () => text(await readAll(other, ino, (await other.open(ROOT, ino, O_RDONLY)).handle));
  return { drops, lock, seen };
}

describe('stores that only the kernel has', () => {
  for (const release of ['unlock', 'read'] as const) {
    it(`are committed before an exclusive lock becomes "${release}"`, async () => {
      const { lock, seen } = await hiddenStore();
      await lock('write', 120n, 127n);
      await lock(release, 120n, 127n);
      assert.equal(await seen(), PAGE);
    });
  }

  it('cost no cached pages under a shared lock, or if the holder has no map', async () => {
    for (const [type, isMapped] of [
      ['read', true],
      ['write', false],
    ] as const) {
      const { lock, drops } = await hiddenStore({ isMapped });
      await lock(type);
      await lock('unlock');
      assert.equal(drops.length, 0, type);
    }
  });

  it('cost no commit in the index of a write-ahead log of SQLite', async () => {
    const { lock, drops } = await hiddenStore();
    await lock('read', 128n, 128n);
    await lock('write', 120n, 120n);
    await lock('unlock', 120n, 120n);
    assert.equal(drops.length, 0);
  });
});
