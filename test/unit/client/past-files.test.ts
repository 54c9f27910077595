import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { concatBytes } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { CHUNK_SIZE_BYTES } from '../../../src/base/limits.ts';
import { O_RDWR, O_TRUNC } from '../../../src/base/posix.ts';
import { NAME_CACHED_MS } from '../../../src/client/meta/past/leased-names.ts';
import { restore } from '../../../src/client/tree/restore/restore.ts';
import { PastFiles } from '../../../src/client/vfs/past/past-files.ts';
import { PastNumbers, SLOTS } from '../../../src/client/vfs/past/past-numbers.ts';
import { withPast } from '../../../src/client/vfs/past/with-past.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import { ACL_ACCESS_NAME, ACL_DEFAULT_NAME, formatAcl } from '../../../src/core/namespace/posix-acl.ts';
import type { Attr, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { FileSystem, OpContext, WholeFileSystem } from '../../../src/ports/file-system.ts';
import type { MetaService } from '../../../src/ports/meta-service.ts';
import { SWEEP_CHECK_MS } from '../../../src/server/meta/limits.ts';
import { MemoryBlockService } from '../../support/blocks/memory-block-service.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { bytes, ROOT, text, USER } from '../../support/mount/vfs-fixture.ts';
import { acl } from '../../support/namespace/acls.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

/** A mount of a tree with /a/d/f, of which the snapshot `s` has /a/d. */
class Mount {
  readonly cluster = new MetaCluster();
  readonly meta = this.cluster.client('mount');
  readonly past: PastFiles;
  readonly fs;
  /** The numbers that lookups have given, as the kernel counts them. */
  readonly looked: Ino[] = [];
  inos = { a: 0, d: 0, f: 0 };
  honoursPrivileges = true;
  flagReads = 0;
  /** The working directories of all processes. */
  entered: number[] = [];

  constructor() {
    const { timers, logger } = this.cluster;
    const serve = (meta: MetaService) => new Vfs({ meta, blocks: new MemoryBlockService(), timers, logger });
    const present = serve(this.meta);
    this.past = new PastFiles(
      {
        present,
        snapshots: this.meta.snapshots,
        serve,
        clock: timers,
        isMakingName: async () => false,
        userOf: (caller) => ({ ...caller, groups: () => [] }),
        workingDirectories: async () => this.entered,
      },
      { firstSlot: 7, hidesPrivileges: () => ++this.flagReads > 0 && this.honoursPrivileges },
    );
    this.fs = withPast(present, this.past, bytes('.snapshots'));
  }

  static async run(
    test: (mount: Mount) => Promise<void>,
    before: (mount: Mount) => Op[] = () => [],
  ): Promise<void> {
    const mount = new Mount();
    await mount.cluster.timers.resolve(
      mount.#fill(before).then(() => test(mount)),
      700_000,
    );
  }

  async #fill(before: (mount: Mount) => Op[]): Promise<void> {
    const a = await this.made(op.mkdir(ROOT_INO, 'a'));
    const d = await this.made(op.mkdir(a, 'd'));
    this.inos = { a, d, f: await this.made(op.mkfile(d, 'f')) };
    await this.meta.commit([op.write(this.inos.f, [op.inline(0, 'old')]), ...before(this)]);
    await this.meta.snapshots.take('s', '/a/d', false);
  }

  async made(...ops: Op[]): Promise<number> {
    return (await this.meta.commit(ops)).results.at(-1)!.ino;
  }

  async stat(path: string, ctx = ROOT, from = ROOT_INO): Promise<Attr> {
    let attr = await this.fs.getattr(ctx, from);
    for (const name of path.split('/')) {
      attr = await this.fs.lookup(ctx, attr.ino as Ino, bytes(name));
      this.looked.push(attr.ino as Ino);
    }
    return attr;
  }

  async read(path: string, ctx: OpContext, from = ROOT_INO): Promise<string> {
    const ino = (await this.stat(path, ctx, from)).ino as Ino;
    const { handle } = await this.fs.open(ctx, ino, 0);
    const content = concatBytes(await this.fs.read(ctx, ino, handle, 0, 100));
    await this.fs.release(ino, handle);
    return text(content);
  }
}

const OLD = 'a/d/.snapshots/s/f';

describe('.snapshots', () => {
  it('has the old file under a number of its own, and refuses changes', () =>
    Mount.run(async (mount) => {
      const { fs, inos } = mount;
      await mount.made(op.write(inos.f, [op.inline(0, 'new')]));
      assert.deepEqual([await mount.read(OLD, USER), await mount.read('a/d/f', USER)], ['old', 'new']);
      const [file, directory] = [
        (await mount.stat(OLD)).ino as Ino,
        (await mount.stat('a/d/.snapshots/s')).ino as Ino,
      ];
      assert.notEqual(file, inos.f);
      const name = bytes('f');
      for (const change of [
        () => fs.open(ROOT, file, O_RDWR),
        () => fs.open(ROOT, file, O_TRUNC),
        () => fs.setattr(ROOT, file, { size: 0 }),
        () => fs.unlink(ROOT, directory, name),
        () => fs.rename(ROOT, directory, name, ROOT_INO, name, 0),
        () => fs.rename(ROOT, inos.d as Ino, name, directory, name, 0),
        () => fs.link(ROOT, file, ROOT_INO, name),
        () => fs.create(ROOT, directory, bytes('g'), 0o644, O_RDWR),
      ]) {
        await assert.rejects(change, { code: 'EROFS' });
      }
    }));

  it('asks for the name of a snapshot once, and again after a second', () =>
    Mount.run(async (mount) => {
      const requests = mount.cluster.count('listSnapshots');
      for (let reads = 0; reads < 5; reads++) await mount.read(OLD, USER);
      assert.equal(requests(), 2);
      await new Promise<void>((resolve) => mount.cluster.timers.after(NAME_CACHED_MS, resolve));
      await mount.read(OLD, USER);
      assert.equal(requests(), 4);
    }));

  for (const isFailover of [false, true]) {
    it(`shows no snapshot that was deleted or replaced${isFailover ? ' by a new leader' : ''}`, () =>
      Mount.run(async (mount) => {
        const { snapshots } = mount.cluster.client('admin');
        await mount.made(op.write(mount.inos.f, [op.inline(0, 'new')]));
        await snapshots.take('other', '/a/d', false);
        const old = await snapshots.find('s');
        assert.equal(await mount.read(OLD, USER), 'old');
        if (isFailover) mount.cluster.elect(1);
        await snapshots.delete(old);
        await assert.rejects(mount.stat(OLD), { code: 'ENOENT' });
        await snapshots.take('s', '/a/d', false);
        assert.equal(await mount.read(OLD, USER), 'new');
        for (const each of await snapshots.list()) await mount.meta.snapshots.delete(each);
        await assert.rejects(mount.stat('a/d/.snapshots'), { code: 'ENOENT' });
      }));
  }

  it('closes a snapshot whose lookup finds no free number', (t) =>
    Mount.run(async (mount) => {
      const list = (await mount.stat('a/d/.snapshots')).ino as Ino;
      t.mock.method(PastNumbers.prototype, 'numberOf', () => {
        throw new FsError('ENFILE');
      });
      await assert.rejects(mount.fs.lookup(ROOT, list, bytes('s')), { code: 'ENFILE' });
      assert.equal(mount.past.openSnapshots, 0);
    }));

  it('is absent where no snapshot is, and gives way to a real entry', () =>
    Mount.run(async (mount) => {
      await assert.rejects(mount.stat('a/.snapshots'), { code: 'ENOENT' });
      await assert.rejects(mount.stat('a/d/.snapshots/none'), { code: 'ENOENT' });
      const real = await mount.made(op.mkdir(mount.inos.d, '.snapshots'));
      assert.equal((await mount.stat('a/d/.snapshots')).ino, real);
    }));

  it('lists times of history since the directory was made, and has each of them', () =>
    Mount.run(async (mount) => {
      await mount.meta.snapshots.changeRetention({ path: '/', keepSeconds: 86_400, force: false });
      const listed = async (path: string) => {
        const ino = (await mount.stat(`${path}/.snapshots`)).ino as Ino;
        const entries = await mount.fs.readdir(ROOT, ino, await mount.fs.opendir(ROOT, ino), 2, 99, false);
        return entries.map(({ name }) => text(name));
      };
      await mount.cluster.timers.sleep(600_000);
      const young = await mount.made(op.mkdir(ROOT_INO, 'young'));
      await assert.rejects(listed('young'), { code: 'ENOENT' });
      await mount.made(op.mkfile(young, 'f'));
      assert.deepEqual(await listed('young'), []);
      const [time, ...more] = await listed('a');
      assert.deepEqual(more, []);
      assert.match(time!, /^\d{4}-\d\d-\d\dT\d\d\.\d0Z$/);
      assert.equal(await mount.read(`a/.snapshots/${time}/d/f`, USER), 'old');
    }));

  it('keeps the moment of a relative time while that is used', () =>
    Mount.run(async (mount) => {
      const { timers } = mount.cluster;
      await mount.made(op.setAttr(mount.inos.f, { uid: USER.caller.uid }));
      await mount.meta.snapshots.changeRetention({ path: '/', keepSeconds: 86_400, force: false });
      await timers.sleep(5_000);
      await mount.made(op.write(mount.inos.f, [op.inline(0, 'new')]));
      const texts: string[] = [];
      for (const pauseMs of [0, 6_000, 6_000, 11_000]) {
        await timers.sleep(pauseMs);
        texts.push(await mount.read('a/.snapshots/-2s/d/f', USER));
      }
      assert.deepEqual(texts, ['old', 'old', 'old', 'new']);
    }));

  for (const [what, use] of Object.entries<(mount: Mount) => Promise<() => unknown>>({
    'a file is open': async (mount) => {
      const ino = (await mount.stat('a/.snapshots/-2s/d/f')).ino as Ino;
      const { handle } = await mount.fs.open(USER, ino, 0);
      return () => mount.fs.release(ino, handle);
    },
    'a shell rests': async (mount) => {
      mount.entered.push((await mount.stat('a/.snapshots/-2s/d')).ino);
      return () => mount.entered.pop();
    },
  })) {
    it(`keeps that moment in the directory in which ${what}, and in no other`, () =>
      Mount.run(async (mount) => {
        const { timers } = mount.cluster;
        await mount.made(op.setAttr(mount.inos.f, { uid: USER.caller.uid }));
        await mount.meta.snapshots.changeRetention({ path: '/', keepSeconds: 86_400, force: false });
        await timers.sleep(5_000);
        await mount.made(op.write(mount.inos.f, [op.inline(0, 'new')]));
        const texts = async () => [
          await mount.read('a/.snapshots/-2s/d/f', USER),
          await mount.read('a/d/.snapshots/-2s/f', USER),
        ];
        const end = await use(mount);
        assert.deepEqual(await texts(), ['old', 'old']);
        await timers.sleep(30_000);
        assert.deepEqual(await texts(), ['old', 'new']);
        await end();
        await timers.sleep(11_000);
        assert.deepEqual(await texts(), ['new', 'new']);
      }));
  }

  const X = bytes('x');
  for (const [what, change] of Object.entries<(mount: Mount, list: Ino) => Promise<unknown>>({
    create: ({ fs }, list) => fs.create(ROOT, list, X, 0o644, O_RDWR),
    symlink: ({ fs }, list) => fs.symlink(ROOT, list, X, X),
    link: ({ fs, inos }, list) => fs.link(ROOT, inos.f as Ino, list, X),
    rename: ({ fs, inos }, list) => fs.rename(ROOT, inos.d as Ino, bytes('f'), list, X, 0),
    chmod: ({ fs }, list) => fs.setattr(ROOT, list, { mode: 0o755 }).then(() => fs.symlink(ROOT, list, X, X)),
  })) {
    it(`becomes a real directory at a ${what}, until that is removed`, () =>
      Mount.run(async (mount) => {
        const { fs, inos } = mount;
        const list = (await mount.stat('a/d/.snapshots')).ino as Ino;
        await assert.rejects(fs.rmdir(ROOT, list, bytes('s')), { code: 'EROFS' });
        await change(mount, list);
        assert.equal((await mount.stat('a/d/.snapshots/x')).ino, (await fs.lookup(ROOT, list, X)).ino);
        assert.equal((await mount.stat('a/d/.snapshots')).mode, op.DIR | 0o755);
        const entries = await fs.readdir(ROOT, list, await fs.opendir(ROOT, list), 0, 9, false);
        assert.deepEqual(
          entries.map(({ name }) => text(name)),
          ['.', '..', 'x'],
        );
        await assert.rejects(mount.stat(OLD), { code: 'ENOENT' });
        await assert.rejects(fs.unlink(USER, list, X), { code: 'ESTALE' });
        await fs.unlink(ROOT, list, X);
        await fs.rmdir(ROOT, inos.d as Ino, bytes('.snapshots'));
        assert.equal(await mount.read(OLD, ROOT), 'old');
      }));
  }

  it('frees a snapshot when the kernel has forgotten its inodes', () =>
    Mount.run(async (mount) => {
      const { ino } = await mount.stat(OLD);
      assert.equal((await mount.stat(OLD)).ino, ino);
      assert.equal(mount.past.openSnapshots, 1);
      for (const looked of mount.looked) mount.fs.forget(looked, 1);
      assert.equal(mount.past.openSnapshots, 0);
      await assert.rejects(mount.fs.getattr(ROOT, ino as Ino), { code: 'ESTALE' });
    }));

  it('shows no setuid bit where the mount would honour it', () =>
    Mount.run(
      async (mount) => assert.equal((await mount.stat(OLD)).mode & 0o7777, 0o755),
      ({ inos }) => [op.setAttr(inos.f, { mode: 0o6755 })],
    ));

  it('shows no file capability there, and asks for the flags only if the file has one', () =>
    Mount.run(
      async (mount) => {
        const get = async (path: string, name: string): Promise<string> =>
          text(await mount.fs.getxattr(ROOT, (await mount.stat(path)).ino as Ino, bytes(name)));
        await assert.rejects(get('a/d/.snapshots/s', 'security.capability'), { code: 'ENODATA' });
        assert.equal(await get(OLD, 'user.x'), 'y');
        assert.equal(mount.flagReads, 0);
        await assert.rejects(get(OLD, 'security.capability'), { code: 'ENODATA' });
        mount.honoursPrivileges = false;
        assert.equal(await get(OLD, 'security.capability'), 'cap');
      },
      ({ inos: { f } }) => [
        op.setXattr(f, 'security.capability', bytes('cap')),
        op.setXattr(f, 'user.x', bytes('y')),
      ],
    ));

  const list = formatAcl(acl('u::rw-,u:1000:---,g::r--,m::r--,o::r--'));
  const changes: readonly (readonly [string, boolean, (inos: Mount['inos']) => Op[]])[] = [
    ['chmod 600', true, ({ f }) => [op.setAttr(f, { mode: 0o600 })]],
    ['chmod 600 and rm', true, ({ d, f }) => [op.setAttr(f, { mode: 0o600 }), op.unlink(d, 'f')]],
    ['chgrp', true, ({ f }) => [op.setAttr(f, { gid: 5 })]],
    ['setfacl', true, ({ f }) => [op.setXattr(f, text(ACL_ACCESS_NAME), list)]],
    ['a move to another directory', true, ({ a, d }) => [op.rename(d, 'f', a, 'f')]],
    ['chmod of its directory', true, ({ d }) => [op.setAttr(d, { mode: 0o700 })]],
    ['chmod of a directory above the snapshot', true, ({ a }) => [op.setAttr(a, { mode: 0o711 })]],
    ['rm', false, ({ d }) => [op.unlink(d, 'f')]],
    ['chmod +x', false, ({ f }) => [op.setAttr(f, { mode: 0o755 })]],
    ['a new name in its directory', false, ({ d }) => [op.rename(d, 'f', d, 'g')]],
    ['one more name', false, ({ a, f }) => [op.link(f, a, 'g')]],
    ['chown to that user', false, ({ f }) => [op.setAttr(f, { uid: USER.caller.uid })]],
  ];
  for (const [what, closes, change] of changes) {
    it(`${closes ? 'refuses' : 'admits'} another user after ${what}, and always admits root`, () =>
      Mount.run(async (mount) => {
        assert.equal(await mount.read(OLD, USER), 'old');
        await mount.made(...change(mount.inos));
        // Past the reaper and the sweeper.
        await mount.cluster.timers.sleep(SWEEP_CHECK_MS + 1_000);
        if (closes) await assert.rejects(mount.read(OLD, USER), { code: 'EACCES' });
        else assert.equal(await mount.read(OLD, USER), 'old');
        assert.equal(await mount.read(OLD, ROOT), 'old');
      }));
  }
});

it('the layer of the past passes every argument on to the present', () => {
  const calls: unknown[][] = [];
  const record =
    (name: string | symbol) =>
    (...all: unknown[]) => ({ ino: calls.push([name, ...all]) });
  const present = new Proxy({} as FileSystem, { get: (_, name) => record(name) });
  const past = {} as PastFiles;
  const layer = withPast(present, past, bytes('.snapshots'));
  for (const [name, method] of Object.entries(layer)) {
    // The condition of unlink is only for the gateway.
    const length = Vfs.prototype[name as keyof WholeFileSystem].length - (name === 'unlink' ? 1 : 0);
    // Each argument must do as a number, a name and an entry.
    const all = Array.from({ length }, (_, at) => Object.assign(Uint8Array.of(at), { name: bytes('x') }));
    (method as (...each: unknown[]) => unknown)(...all);
    assert.deepEqual(calls.pop()?.slice(0, 1 + length), [name, ...all]);
  }
});

describe('numbers of the past', () => {
  it('are safe integers for the largest inodes, and not used again after the last slot', () => {
    const numbers = new PastNumbers<string>(SLOTS - 3, () => undefined);
    const pairs = ['x', 'y'].flatMap((owner) => [1, 2 ** 51 + 5].map((ino) => ({ owner, ino })));
    const given = pairs.map(({ owner, ino }) => numbers.numberOf(owner, ino));
    assert.ok(given.every((number) => number < Number.MAX_SAFE_INTEGER - 1024));
    assert.deepEqual(
      given.map((number) => numbers.find(number)),
      pairs,
    );
  });
});

describe('a restore', () => {
  const staging = { name: bytes('staging'), uid: 0, gid: 0 };
  const inherited = formatAcl(acl('u::rwx,u:7:r--,g::r-x,m::r-x,o::---'));

  it('makes the old tree in few commits, and inherits nothing from its new place', () =>
    Mount.run(
      async ({ cluster, meta, inos }) => {
        await meta.commit([
          op.setAttr(inos.a, { mode: 0o2755, gid: 9 }),
          op.setXattr(inos.a, text(ACL_DEFAULT_NAME), inherited),
        ]);
        const past = meta.snapshots.open(await meta.snapshots.find('s'));
        const commits = cluster.count('commit');
        const target = { parent: inos.a as Ino, name: bytes('copy') };
        const sums = await restore({ past, present: meta }, await past.getattr(past.root!), target, staging);
        assert.deepEqual([sums.files, sums.directories], [302, 1]);
        assert.ok(commits() <= 4, `${commits()} commits`);
        const copy = (await meta.lookup(target.parent, target.name))!.ino as Ino;
        const entries = async (tree: MetaService, ino: Ino) =>
          (await tree.readdir(ino, new Uint8Array(), 1000, true)).entries.map(({ name, attr }) => {
            const { mode, nlink, uid, gid, size, allocatedBytes, mtimeNsec, hasXattrs, hasAccessAcl } = attr!;
            return [
              text(name),
              mode,
              nlink,
              uid,
              gid,
              size,
              allocatedBytes,
              mtimeNsec,
              hasXattrs,
              hasAccessAcl,
            ];
          });
        assert.deepEqual(await entries(meta, copy), await entries(past, past.root!));
        assert.equal(await meta.lookup(target.parent, staging.name), undefined);
        assert.deepEqual((await namespaceFindings(cluster.machine.store)).findings, []);
      },
      ({ inos: { d, f } }) => [
        ...Array.from({ length: 300 }, (_, i) => op.mkfile(d, `n${i}`)),
        op.write(f, [op.block(3 * CHUNK_SIZE_BYTES, 10, 1, 0, 10)]),
        op.truncate(f, 5 * CHUNK_SIZE_BYTES),
        op.setAttr(f, { uid: 3, mode: 0o4750, mtime: { sec: 5, nsec: 6 } }),
        op.setXattr(f, 'user.x', bytes('y')),
        op.link(f, d, 'z'),
      ],
    ));

  it('does not replace a target that appears meanwhile', () =>
    Mount.run(async ({ meta, inos }) => {
      const past = meta.snapshots.open(await meta.snapshots.find('s'));
      const target = { parent: inos.d as Ino, name: bytes('f') };
      await assert.rejects(
        restore({ past, present: meta }, await past.getattr(inos.f as Ino), target, staging),
        { code: 'EEXIST' },
      );
      assert.equal((await meta.lookup(target.parent, target.name))?.ino, inos.f);
    }));
});
