import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { concatBytes } from '../../../../src/base/bytes.ts';
import { O_APPEND, O_RDONLY, O_RDWR } from '../../../../src/base/posix.ts';
import {
  bytes,
  Cluster,
  createFile,
  errnoOf,
  ROOT,
  readAll,
  SMALL,
  settle,
  text,
} from '../../../support/mount/vfs-fixture.ts';

describe('reading', () => {
  it('fetches the blocks of one request together, and later blocks in advance', async () => {
    const cluster = new Cluster();
    const writer = cluster.mount(SMALL);
    const { ino, handle } = await createFile(writer.vfs, 'f');
    await writer.vfs.write(
      ROOT,
      ino,
      handle,
      0,
      new Uint8Array(64 * 30).map((_, i) => i),
    );
    await writer.vfs.flush(ROOT, ino, handle);
    const { vfs, blocks } = cluster.mount(SMALL);
    const opened = await vfs.open(ROOT, ino, O_RDONLY);
    let waiting = 0;
    let most = 0;
    blocks.hooks.beforeGet = async () => {
      most = Math.max(most, ++waiting);
      await settle();
      waiting--;
    };
    const got = concatBytes(await vfs.read(ROOT, ino, opened.handle, 0, 64 * 4));
    assert.deepEqual(
      got,
      new Uint8Array(64 * 4).map((_, i) => i),
    );
    assert.equal(most, 4);
    assert.equal(blocks.prefetched.length, 0);
    await vfs.read(ROOT, ino, opened.handle, 64 * 4, 64);
    assert.ok(blocks.prefetched.length >= 2);
  });

  it('reads ahead across the end of a chunk', async () => {
    const cluster = new Cluster();
    const writer = cluster.mount();
    const { ino, handle } = await createFile(writer.vfs, 'f');
    const mib = 1 << 20;
    // Two blocks lie behind the end of the first chunk.
    for (let at = 44; at < 72; at++) {
      await writer.vfs.write(ROOT, ino, handle, at * mib, new Uint8Array(mib).fill(at));
    }
    await writer.vfs.flush(ROOT, ino, handle);
    const { vfs, blocks } = cluster.mount();
    const opened = await vfs.open(ROOT, ino, O_RDONLY);
    for (let at = 44; at < 63; at++) await vfs.read(ROOT, ino, opened.handle, at * mib, mib);
    const firstBytes = blocks.prefetched.map((id) => blocks.blocks.get(id)![0]);
    assert.ok(firstBytes.includes(64), `blocks from ${firstBytes} MiB`);
  });

  it('returns views of blocks without copying', async () => {
    const { vfs, blocks } = new Cluster().mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(64).fill(5));
    await vfs.fsync(ROOT, ino, handle, false);
    const [piece] = await vfs.read(ROOT, ino, handle, 10, 20);
    assert.equal(piece!.buffer, [...blocks.blocks.values()][0]!.buffer);
  });

  it('sees the writes of another mount as soon as they are committed', async () => {
    const cluster = new Cluster();
    const a = cluster.mount(SMALL);
    const b = cluster.mount(SMALL);
    const { ino, handle } = await createFile(a.vfs, 'f');
    await a.vfs.write(ROOT, ino, handle, 0, bytes('aaaa'));
    await a.vfs.flush(ROOT, ino, handle);
    const other = await b.vfs.open(ROOT, ino, O_RDWR);
    assert.equal(text(await readAll(b.vfs, ino, other.handle)), 'aaaa');
    await b.vfs.write(ROOT, ino, other.handle, 2, bytes('bbbb'));
    await b.vfs.flush(ROOT, ino, other.handle);
    assert.equal(text(await readAll(a.vfs, ino, handle)), 'aabbbb');
  });

  it('starts over if the blocks of the old content are deleted during the read', async () => {
    const cluster = new Cluster();
    const a = cluster.mount(SMALL);
    const b = cluster.mount(SMALL);
    const { ino, handle } = await createFile(a.vfs, 'f');
    await a.vfs.write(ROOT, ino, handle, 0, new Uint8Array(64).fill(1));
    await a.vfs.flush(ROOT, ino, handle);
    const other = await b.vfs.open(ROOT, ino, O_RDWR);
    a.blocks.hooks.beforeGet = async (id) => {
      a.blocks.hooks.beforeGet = () => undefined;
      await b.vfs.write(ROOT, ino, other.handle, 0, new Uint8Array(64).fill(2));
      await b.vfs.flush(ROOT, ino, other.handle);
      cluster.blocks.delete(id);
    };
    assert.deepEqual(await readAll(a.vfs, ino, handle), new Uint8Array(64).fill(2));
  });

  it('shows an append once if the file is opened before its commit is answered', async () => {
    const cluster = new Cluster();
    const { vfs } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'log', O_RDWR | O_APPEND);
    await vfs.write(ROOT, ino, handle, 0, bytes('12345'));
    let seen: Promise<Uint8Array> | undefined;
    cluster.meta.hooks.afterCommit = async () => {
      void vfs.open(ROOT, ino, O_RDONLY);
      await settle();
      seen = readAll(vfs, ino, handle);
      await settle();
    };
    await vfs.fsync(ROOT, ino, handle, false);
    assert.equal(text(await seen!), '12345');
  });

  it('shows all or nothing of a write that comes while blocks are fetched', async () => {
    const { vfs, blocks } = new Cluster().mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, bytes('a'.repeat(40)));
    await vfs.fsync(ROOT, ino, handle, false);
    await vfs.write(ROOT, ino, handle, 0, bytes('b'.repeat(20)));
    blocks.hooks.beforeGet = async () => void (await vfs.write(ROOT, ino, handle, 0, bytes('c'.repeat(40))));
    assert.equal(text(await readAll(vfs, ino, handle)), 'b'.repeat(20) + 'a'.repeat(20));
  });

  it('gives EIO and no zeros if a block has fewer bytes than its extent', async () => {
    const { vfs, blocks } = new Cluster().mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(128).fill(1).fill(2, 64));
    await vfs.flush(ROOT, ino, handle);
    for (const [id, data] of blocks.blocks) blocks.blocks.set(id, data.subarray(0, 63));
    for (const length of [64, 128]) assert.equal(await errnoOf(readAll(vfs, ino, handle, length)), 'EIO');
  });

  it('reports a block that is lost', async () => {
    const { vfs, blocks, logs } = new Cluster().mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(64).fill(1));
    await vfs.flush(ROOT, ino, handle);
    blocks.blocks.clear();
    assert.equal(await errnoOf(vfs.read(ROOT, ino, handle, 0, 10)), 'EIO');
    assert.ok(logs.some((l) => l.level === 'warn' && l.fields['op'] === 'read' && l.fields['ino'] === ino));
  });
});
