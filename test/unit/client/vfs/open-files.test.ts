import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_EXCL, O_RDONLY, O_RDWR, O_TRUNC, O_WRONLY } from '../../../../src/base/posix.ts';
import type { InvalidationListener } from '../../../../src/ports/file-system.ts';
import { type MemoryMetaService, sharedMemoryMeta } from '../../../support/meta/memory-meta-service.ts';
import {
  bytes,
  Cluster,
  createFile,
  errnoOf,
  gate,
  ROOT,
  readAll,
  readPath,
  SMALL,
  settle,
  text,
} from '../../../support/mount/vfs-fixture.ts';

describe('open', () => {
  it('keeps the kernel cache until another client changes the data', async () => {
    const cluster = new Cluster();
    const a = cluster.mount();
    const b = cluster.mount();
    const { ino, handle } = await createFile(a.vfs, 'f');
    await a.vfs.write(ROOT, ino, handle, 0, bytes('mine'));
    await a.vfs.flush(ROOT, ino, handle);
    await a.vfs.release(ino, handle);
    assert.equal((await b.vfs.open(ROOT, ino, O_RDONLY)).keepCache, false);
    assert.equal((await b.vfs.open(ROOT, ino, O_RDONLY)).keepCache, true);
    await b.vfs.setattr(ROOT, ino, { mode: 0o600 });
    assert.deepEqual(a.invalidations, [{ ino, data: false }]);
    assert.equal((await a.vfs.open(ROOT, ino, O_RDONLY)).keepCache, true);
    // The kernel does not ask about the pages of an open file, and the lease on it has ended.
    await b.vfs.setattr(ROOT, ino, { mode: 0o640 });
    assert.deepEqual(a.invalidations.at(-1), { ino, data: true });
    await b.vfs.setattr(ROOT, ino, { size: 2 });
    assert.deepEqual(a.invalidations.at(-1), { ino, data: true });
    assert.equal((await a.vfs.open(ROOT, ino, O_RDONLY)).keepCache, false);
    assert.equal(text(await readPath(a.vfs, 'f')), 'mi');
    a.meta.loseLease();
    assert.ok(a.invalidations.length >= 3);
    assert.equal((await a.vfs.open(ROOT, ino, O_RDONLY)).keepCache, false);
    // An open file is read between two losses of the lease, which brings new pages into the kernel.
    for (let i = 0; i < 3; i++) {
      const before = a.invalidations.length;
      a.meta.loseLease();
      assert.ok(
        a.invalidations.slice(before).some((one) => one.ino === ino && one.data),
        `loss ${i}`,
      );
    }
  });

  it('drops the pages of a closed file after a lost lease, which has only swept its attributes', async () => {
    const { vfs, meta } = new Cluster().mount();
    const [closed, open] = [await createFile(vfs, 'closed'), await createFile(vfs, 'open')];
    await vfs.release(closed.ino, closed.handle);
    const calls: Parameters<InvalidationListener>[] = [];
    vfs.onInvalidate((...call) => calls.push(call));
    meta.loseLease();
    await createFile(vfs, 'later');
    const [list, reset] = calls[0]!;
    assert.deepEqual(
      list.filter(({ data }) => data),
      [{ ino: open.ino, data: true }],
    );
    assert.deepEqual([...reset!.inos], [closed.ino, open.ino]);
    assert.equal((await vfs.open(ROOT, closed.ino, O_RDONLY)).keepCache, false);
  });

  it('truncates with O_TRUNC, and does not store unflushed data', async () => {
    const { vfs, blocks } = new Cluster().mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(50).fill(1));
    await vfs.open(ROOT, ino, O_WRONLY | O_TRUNC);
    assert.equal((await vfs.getattr(ROOT, ino)).size, 0);
    assert.equal(blocks.puts.length, 0);
    assert.equal(vfs.stats().dirtyBytes, 0);
  });

  it('through create does not change an existing file, and gives EEXIST to the front end', async () => {
    const { vfs } = new Cluster().mount();
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, bytes('old'));
    await vfs.flush(ROOT, ino, handle);
    for (const flags of [O_RDWR, O_RDWR | O_EXCL, O_RDWR | O_TRUNC]) {
      assert.equal(await errnoOf(createFile(vfs, 'f', flags)), 'EEXIST');
    }
    assert.equal((await vfs.getattr(ROOT, ino)).size, 3);
  });

  it('refuses directories and unknown handles', async () => {
    const { vfs } = new Cluster().mount();
    assert.equal(await errnoOf(vfs.open(ROOT, ROOT_INO, O_RDONLY)), 'EISDIR');
    assert.equal(await errnoOf(vfs.read(ROOT, ROOT_INO, 77, 0, 1)), 'EBADF');
    assert.equal(await errnoOf(vfs.open(ROOT, 999 as Ino, O_RDONLY)), 'ESTALE');
  });
});

describe('unlinked files', () => {
  it('work until the last close, and are then reaped', async () => {
    const cluster = new Cluster();
    const { vfs, blocks } = cluster.mount(SMALL);
    const other = cluster.mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(100).fill(1));
    await vfs.fsync(ROOT, ino, handle, false);
    await other.vfs.unlink(ROOT, ROOT_INO, bytes('f'));
    await vfs.write(ROOT, ino, handle, 100, new Uint8Array(50).fill(2));
    assert.equal(await cluster.meta.reapOrphans(), 0);
    assert.equal((await readAll(vfs, ino, handle)).length, 150);
    assert.equal((await vfs.getattr(ROOT, ino)).nlink, 0);
    const puts = blocks.puts.length;
    await vfs.flush(ROOT, ino, handle);
    await vfs.release(ino, handle);
    assert.ok(blocks.puts.length - puts <= 1, 'unreadable data is not stored');
    assert.equal(vfs.stats().dirtyBytes, 0);
    vfs.forget(ino, 1);
    assert.equal(await cluster.meta.reapOrphans(), 1);
    assert.equal(await errnoOf(vfs.getattr(ROOT, ino)), 'ESTALE');
  });

  it('stay if another mount removes the name before their creator has its answer', async () => {
    const answer = gate();
    let creator: MemoryMetaService | undefined;
    const afterCommit = async (client: MemoryMetaService): Promise<void> => {
      if (client === creator) await answer.wait();
    };
    const cluster = new Cluster(sharedMemoryMeta({ hooks: { afterCommit } }));
    const { vfs, meta } = cluster.mount();
    creator = meta;
    const creating = vfs.create(ROOT, ROOT_INO, bytes('f'), 0o644, O_RDWR);
    await settle();
    await cluster.mount().vfs.unlink(ROOT, ROOT_INO, bytes('f'));
    const reaped = cluster.meta.reapOrphans();
    await settle();
    answer.open();
    const { handle, attr } = await creating;
    const ino = attr.ino as Ino;
    assert.equal(await reaped, 0);
    await vfs.write(ROOT, ino, handle, 0, bytes('mine'));
    await vfs.flush(ROOT, ino, handle);
    assert.equal((await readAll(vfs, ino, handle)).length, 4);
  });
});
