import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_RDONLY, O_RDWR, S_IFIFO, S_IFREG } from '../../../../src/base/posix.ts';
import type { KnownFiles } from '../../../../src/client/vfs/squash/file-rights.ts';
import type { Squash } from '../../../../src/client/vfs/squash/identity.ts';
import { withSquash } from '../../../../src/client/vfs/squash/with-squash.ts';
import type { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import type { OpContext } from '../../../../src/ports/file-system.ts';
import { bytes, Cluster, ROOT, USER } from '../../../support/mount/vfs-fixture.ts';

const MACHINE: Squash = { users: 'root', uid: 65_534, gid: 65_534 };
const PERSON: Squash = { users: 'person', uid: 1000, gid: 1000, groups: [2000] };
const OTHER: OpContext = { caller: { uid: 1002, gid: 1002, pid: 3 } };
const DENIED = { code: 'EACCES' };

/** USER has `home` with the mode 700, and `open`. All that lies in them is open to all. */
async function scene(first: Squash | undefined, isCached: boolean) {
  const { vfs } = new Cluster().mount();
  const inos = [ROOT_INO];
  const made = (attr: Attr): Ino => inos[inos.push(attr.ino as Ino) - 1]!;
  const mkdir = async (parent: Ino, name: string, mode: number, ctx = USER): Promise<Ino> =>
    made(await vfs.mkdir(ctx, parent, bytes(name), mode));
  const mknod = async (parent: Ino, name: string, mode = S_IFREG | 0o666, ctx = USER): Promise<Ino> =>
    made(await vfs.mknod(ctx, parent, bytes(name), mode, 0));
  const [home, open] = [await mkdir(ROOT_INO, 'home', 0o700), await mkdir(ROOT_INO, 'open', 0o777)];
  const inner = await mkdir(home, 'inner', 0o777);
  const [file, free] = [await mknod(inner, 'f'), await mknod(open, 'f')];
  const link = made(await vfs.symlink(USER, inner, bytes('l'), bytes('secret')));
  const cache = new Map<Ino, Attr>();
  const known: KnownFiles = {
    cachedAttr: (ino) => cache.get(ino),
    cachedLookup: () => undefined,
    isOpen: (ino) => vfs.isOpen(ino),
    references: (ino) => vfs.references(ino),
  };
  const refresh = async (): Promise<void> => {
    for (const ino of isCached ? inos : []) cache.set(ino, await vfs.getattr(ROOT, ino));
  };
  await refresh();
  const state = { squash: first, procReads: 0 };
  const groupsOf = (): number[] => {
    state.procReads++;
    return [];
  };
  const files = withSquash(vfs, () => state.squash, { known, groupsOf });
  return { vfs, files, state, refresh, mkdir, mknod, home, open, inner, file, free, link };
}

for (const isCached of [false, true]) {
  const attributes = isCached ? 'cached attributes' : 'no cache';

  describe(`a squashed root, with ${attributes}`, () => {
    it('cannot use what it has reached below a closed directory without a lookup', async () => {
      const { files, inner, file, free, link, open } = await scene(MACHINE, isCached);
      const name = bytes('new');
      const uses = [
        () => files.open(ROOT, file, O_RDONLY),
        () => files.getattr(ROOT, file),
        () => files.setattr(ROOT, file, { size: 0 }),
        () => files.setattr(ROOT, file, { atime: 'now', mtime: 'now' }),
        () => files.readlink(ROOT, link),
        () => files.getxattr(ROOT, file, bytes('user.a')),
        () => files.listxattr(ROOT, file),
        () => files.setxattr(ROOT, file, bytes('user.a'), name, { flags: 0 }),
        () => files.link(ROOT, file, open, name),
        () => files.opendir(ROOT, inner),
        () => files.lookup(ROOT, inner, bytes('f')),
        () => files.lookup(ROOT, inner, bytes('absent')),
        () => files.create(ROOT, inner, name, 0o644, O_RDWR),
        () => files.mkdir(ROOT, inner, name, 0o755),
        () => files.unlink(ROOT, inner, bytes('f')),
        () => files.rename(ROOT, inner, bytes('f'), open, name, 0),
        () => files.rename(ROOT, open, bytes('f'), inner, name, 0),
      ];
      for (const use of uses) await assert.rejects(use, DENIED, String(use));
      assert.equal(files.tryLookup(inner, bytes('f'), ROOT.caller), undefined);
      await files.open(ROOT, free, O_RDWR);
    });

    it('follows a chmod, a rename and a hard link at once', async () => {
      const { vfs, files, refresh, home, open, inner, file, free } = await scene(MACHINE, isCached);
      await vfs.rename(USER, open, bytes('f'), inner, bytes('moved'), 0);
      await vfs.link(USER, file, open, bytes('linked'));
      await refresh();
      await assert.rejects(files.open(ROOT, free, O_RDONLY), DENIED);
      await files.open(ROOT, file, O_RDONLY);
      await vfs.unlink(USER, open, bytes('linked'));
      await refresh();
      await assert.rejects(files.open(ROOT, file, O_RDONLY), DENIED);
      await vfs.setattr(USER, home, { mode: 0o711 });
      await refresh();
      await files.open(ROOT, free, O_RDONLY);
    });

    it('can stat a mount point, and use a descriptor that it has inherited', async () => {
      const { files, inner, file } = await scene(MACHINE, isCached);
      await files.getattr(ROOT, inner);
      await files.statfs(ROOT, inner);
      const { handle } = await files.open(USER, file, O_RDWR);
      await files.write(ROOT, file, handle, 0, bytes('log'));
      await files.setattr(ROOT, file, { size: 1 }, handle);
      assert.equal((await files.getattr(ROOT, file)).size, 1);
    });

    it('finds a directory in a closed one only while the kernel has it', async () => {
      const { files, home, inner } = await scene(MACHINE, isCached);
      assert.equal((await files.lookup(ROOT, home, bytes('inner'))).ino, inner);
      files.forget(inner, 2);
      await assert.rejects(files.lookup(ROOT, home, bytes('inner')), DENIED);
    });
  });

  describe(`the mount of a person, with ${attributes}`, () => {
    it('gives root and all other users at most her rights, with her present groups', async () => {
      const { vfs, files, state, refresh, mknod, open, file } = await scene(PERSON, isCached);
      const [ofOther, ofGroup] = [
        await mknod(open, 'other', S_IFREG | 0o600, OTHER),
        await mknod(open, 'group', S_IFREG | 0o660, OTHER),
      ];
      await vfs.setattr(ROOT, ofGroup, { gid: 2000 });
      await refresh();
      for (const ctx of [ROOT, USER, OTHER]) await assert.rejects(files.open(ctx, ofOther, O_RDONLY), DENIED);
      for (const ino of [file, ofGroup]) await files.open(ROOT, ino, O_RDWR);
      const { uid, gid } = await files.mkdir(ROOT, open, bytes('new'), 0o755);
      assert.deepEqual([uid, gid, files.access, state.procReads], [1000, 1000, undefined, 0]);
      state.squash = { ...PERSON, groups: [] };
      await assert.rejects(files.open(USER, ofGroup, O_RDONLY), DENIED);
    });

    it('gives the kernel no names of a directory that she may only list', async () => {
      const { files, refresh, mkdir, mknod, open } = await scene(PERSON, isCached);
      const listed = await mkdir(open, 'listed', 0o744, OTHER);
      await mknod(listed, 'f', S_IFREG | 0o666, OTHER);
      await refresh();
      const entries = await files.readdir(OTHER, listed, await files.opendir(OTHER, listed), 0, 9, true);
      assert.deepEqual(
        entries.map(({ attr }) => attr),
        [undefined, undefined, undefined],
      );
      await assert.rejects(files.lookup(OTHER, listed, bytes('f')), DENIED);
    });
  });
}

describe('the fast paths of a squashed mount', () => {
  it('pass the calls of an ordinary user on as they are', async (t) => {
    const { vfs, state, file } = await scene(MACHINE, false);
    const result = Promise.resolve({ handle: 1, keepCache: false, directIo: false, lockable: false });
    const opened = t.mock.method(vfs, 'open', () => result);
    const getattr = t.mock.method(vfs, 'getattr');
    const files = withSquash(vfs, () => MACHINE, { known: vfs, groupsOf: () => assert.fail() });
    assert.equal(files.open(USER, file, O_RDONLY), result);
    assert.equal(opened.mock.calls[0]?.arguments[0], USER);
    assert.deepEqual([getattr.mock.callCount(), state.procReads], [0, 0]);
  });

  it('answer the lookups of all callers at once, where they may search', async (t) => {
    for (const squash of [MACHINE, PERSON, { ...PERSON, users: 'all' as const }]) {
      const { vfs, files, open } = await scene(squash, true);
      t.mock.method(vfs, 'tryLookup', () => null);
      for (const { caller } of [ROOT, USER]) assert.equal(files.tryLookup(open, bytes('x'), caller), null);
    }
  });

  it('let the kernel keep each name whose use the mount can check', async (t) => {
    const { vfs, files, state, mknod, inner, file, link } = await scene(MACHINE, false);
    t.mock.method(vfs, 'isLeased', () => true);
    const entry = { parent: inner, name: bytes('x') };
    const inos = [inner, file, link, await mknod(inner, 'fifo', S_IFIFO | 0o666)];
    const attrs = [null, ...(await Promise.all(inos.map((ino) => vfs.getattr(ROOT, ino))))];
    const leased = (): boolean[] => attrs.map((attr) => files.isLeased(entry, attr));
    assert.deepEqual(leased(), [true, true, true, true, false]);
    state.squash = { ...MACHINE, users: 'all' };
    assert.deepEqual(leased(), [false, false, false, false, false]);
  });
});
