import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../../src/base/ids.ts';
import { formatAcl } from '../../../../src/core/namespace/posix-acl.ts';
import { bytes, Cluster, createFile, errnoOf, ROOT, text, USER } from '../../../support/mount/vfs-fixture.ts';
import { acl } from '../../../support/namespace/acls.ts';

describe('extended attributes', () => {
  it('are passed on, within their namespaces', async () => {
    const { vfs } = new Cluster().mount();
    const { ino } = await createFile(vfs, 'f');
    assert.equal(await errnoOf(vfs.getxattr(ROOT, ino, bytes('user.a'))), 'ENODATA');
    assert.deepEqual(await vfs.listxattr(ROOT, ino), []);
    await vfs.setxattr(ROOT, ino, bytes('user.a'), bytes('1'), { flags: 0 });
    assert.equal(text(await vfs.getxattr(ROOT, ino, bytes('user.a'))), '1');
    assert.deepEqual((await vfs.listxattr(ROOT, ino)).map(text), ['user.a']);
    assert.equal(await errnoOf(vfs.setxattr(ROOT, ino, bytes('user.a'), bytes('2'), { flags: 1 })), 'EEXIST');
    assert.equal(
      await errnoOf(vfs.setxattr(ROOT, ino, bytes('user.b'), bytes('2'), { flags: 2 })),
      'ENODATA',
    );
    assert.equal(
      await errnoOf(vfs.setxattr(ROOT, ino, bytes('system.nfs4_acl'), bytes('2'), { flags: 0 })),
      'EOPNOTSUPP',
    );
    assert.equal(
      await errnoOf(vfs.setxattr(ROOT, ino, bytes('user.big'), new Uint8Array(65_537), { flags: 0 })),
      'E2BIG',
    );
    assert.equal(await errnoOf(vfs.getxattr(ROOT, ino, bytes(`user.${'x'.repeat(255)}`))), 'ERANGE');
    await vfs.removexattr(ROOT, ino, bytes('user.a'));
    assert.equal(await errnoOf(vfs.removexattr(ROOT, ino, bytes('user.a'))), 'ENODATA');
  });
});

describe('access lists', () => {
  const ACCESS = bytes('system.posix_acl_access');
  const DEFAULT = bytes('system.posix_acl_default');
  const value = formatAcl(acl('u::rwx,u:7:rw-,g::r-x,m::rwx,o::---'));

  it('cost nothing where there are none', async () => {
    const { vfs, meta } = new Cluster().mount();
    const { ino } = await createFile(vfs, 'f');
    await vfs.setxattr(ROOT, ino, bytes('user.a'), bytes('1'), { flags: 0 });
    const [commits, asked] = [meta.commits.length, meta.getxattr];
    meta.getxattr = () => assert.fail('the attributes already show that there is none');
    assert.equal(await errnoOf(vfs.getxattr(ROOT, ino, ACCESS)), 'ENODATA');
    assert.equal(await errnoOf(vfs.getxattr(ROOT, ino, DEFAULT)), 'ENODATA');
    meta.getxattr = asked;
    await vfs.removexattr(ROOT, ino, ACCESS);
    assert.equal(meta.commits.length, commits);
    assert.equal(await errnoOf(vfs.removexattr(ROOT, ino, bytes('user.b'))), 'ENODATA');
  });

  it('set the mode, also on an open file with unflushed data', async () => {
    const { vfs } = new Cluster().mount();
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.setattr(ROOT, ino, { mode: 0o2755 });
    await vfs.write(ROOT, ino, handle, 0, bytes('dirty'));
    await vfs.setxattr(ROOT, ino, ACCESS, value, { flags: 0 });
    const { mode, size } = await vfs.getattr(ROOT, ino);
    assert.deepEqual([mode & 0o7777, size], [0o2770, 5]);
    await vfs.setxattr(ROOT, ino, ACCESS, value, { flags: 0, clearSgid: true });
    assert.equal((await vfs.getattr(ROOT, ino)).mode & 0o7777, 0o770);
    assert.deepEqual(await vfs.getxattr(ROOT, ino, ACCESS), value);
    await vfs.setattr(ROOT, ino, { mode: 0o700 });
    assert.equal(
      text(await vfs.getxattr(ROOT, ino, ACCESS)) === text(value),
      false,
      'chmod has set the mask',
    );
    await vfs.removexattr(ROOT, ino, ACCESS);
    assert.equal(await errnoOf(vfs.getxattr(ROOT, ino, ACCESS)), 'ENODATA');
  });

  it('replace the umask, also on another mount', async () => {
    const cluster = new Cluster();
    const [a, b] = [cluster.mount().vfs, cluster.mount().vfs];
    const masked = { caller: { ...USER.caller, umask: 0o077 } };
    const { ino } = await a.mkdir(masked, 1 as Ino, bytes('d'), 0o777);
    assert.equal((await b.getattr(ROOT, ino as Ino)).mode & 0o777, 0o700);
    await a.setxattr(ROOT, ino as Ino, DEFAULT, value, { flags: 0 });
    const made = await b.create(masked, ino as Ino, bytes('f'), 0o666, 0o1);
    assert.equal(made.attr.mode & 0o777, 0o660);
    assert.deepEqual((await b.listxattr(ROOT, made.attr.ino as Ino)).map(text), ['system.posix_acl_access']);
  });

  it('of the root are invalidated in the kernel, although it never looked up the root', async () => {
    const cluster = new Cluster();
    const [a, b] = [cluster.mount(), cluster.mount()];
    await a.vfs.getattr(ROOT, 1 as Ino);
    await b.vfs.setxattr(ROOT, 1 as Ino, ACCESS, value, { flags: 0 });
    assert.deepEqual(a.invalidations, [{ ino: 1, data: false }]);
  });
});
