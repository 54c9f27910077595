import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../../src/base/ids.ts';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { S_IFCHR } from '../../../../src/base/posix.ts';
import { bytes, Cluster, createFile, errnoOf, ROOT, text, USER } from '../../../support/mount/vfs-fixture.ts';

const [NOREPLACE, EXCHANGE, WHITEOUT] = [1, 2, 4];

describe('rename with RENAME_WHITEOUT', () => {
  const rename = (vfs: ReturnType<Cluster['mount']>['vfs'], from: string, to: string, flags: number) =>
    vfs.rename(USER, ROOT_INO, bytes(from), ROOT_INO, bytes(to), flags);

  it('leaves a whiteout of the caller under the old name, in the same commit', async () => {
    const { vfs, meta } = new Cluster().mount();
    const { ino } = await createFile(vfs, 'a');
    const before = meta.commits.length;
    await rename(vfs, 'a', 'b', WHITEOUT);
    assert.equal(meta.commits.length, before + 1);
    assert.equal((await vfs.lookup(ROOT, ROOT_INO, bytes('b'))).ino, ino);
    const { mode, rdev, uid, gid } = await vfs.lookup(ROOT, ROOT_INO, bytes('a'));
    assert.deepEqual(
      { mode, rdev, uid, gid },
      { mode: S_IFCHR, rdev: 0, uid: USER.caller.uid, gid: USER.caller.gid },
    );
  });

  it('changes nothing when it fails', async () => {
    const { vfs } = new Cluster().mount();
    const a = (await createFile(vfs, 'a')).ino;
    await createFile(vfs, 'b');
    assert.equal(await errnoOf(rename(vfs, 'a', 'b', WHITEOUT | NOREPLACE)), 'EEXIST');
    assert.equal(await errnoOf(rename(vfs, 'a', 'b', WHITEOUT | EXCHANGE)), 'EINVAL');
    assert.equal(await errnoOf(rename(vfs, 'c', 'd', WHITEOUT)), 'ENOENT');
    assert.equal(await errnoOf(vfs.lookup(ROOT, ROOT_INO, bytes('c'))), 'ENOENT');
    assert.equal((await vfs.lookup(ROOT, ROOT_INO, bytes('a'))).ino, a);
  });

  it('does nothing between two links to one file', async () => {
    const { vfs } = new Cluster().mount();
    const { ino } = await createFile(vfs, 'a');
    await vfs.link(ROOT, ino, ROOT_INO, bytes('b'));
    await rename(vfs, 'a', 'b', WHITEOUT);
    for (const name of ['a', 'b']) assert.equal((await vfs.lookup(ROOT, ROOT_INO, bytes(name))).ino, ino);
    assert.equal(await errnoOf(rename(vfs, 'a', 'b', WHITEOUT | NOREPLACE)), 'EEXIST');
  });

  it('moves directories too', async () => {
    const { vfs } = new Cluster().mount();
    const sub = (await vfs.mkdir(USER, ROOT_INO, bytes('d'), 0o755)).ino as Ino;
    await createFile(vfs, 'inside', undefined, sub);
    await rename(vfs, 'd', 'e', WHITEOUT);
    const entries = await vfs.readdir(ROOT, ROOT_INO, await vfs.opendir(ROOT, ROOT_INO), 0, 10, false);
    assert.deepEqual(entries.map((entry) => text(entry.name)).sort(), ['.', '..', 'd', 'e']);
    assert.equal((await vfs.getattr(ROOT, ROOT_INO)).nlink, 3);
  });
});
