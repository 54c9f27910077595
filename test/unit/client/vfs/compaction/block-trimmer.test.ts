import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../../src/base/errno.ts';
import { O_RDWR } from '../../../../../src/base/posix.ts';
import { seededRandom } from '../../../../../src/base/random.ts';
import { FALLOC_KEEP_SIZE, FALLOC_PUNCH_HOLE } from '../../../../../src/client/vfs/ops/fallocate.ts';
import { ContentCipher } from '../../../../../src/content/content-cipher.ts';
import { readCounters } from '../../../../../src/core/namespace/read.ts';
import { bytes, Cluster, createFile, ROOT, readPath, settle } from '../../../../support/mount/vfs-fixture.ts';

const BLOCK = 4096;
const BLOCKS = 12;
const OPTIONS = { blockSizeBytes: BLOCK, inlineBytesMax: 0 };

/** A file of whole blocks, and a model of its content. */
async function setUp(cipher?: ContentCipher) {
  const cluster = new Cluster(undefined, cipher);
  const mount = cluster.mount(OPTIONS);
  const { vfs, timers } = mount;
  const { ino, handle } = await createFile(vfs, 'f');
  const random = seededRandom(1);
  const model = new Uint8Array(BLOCKS * BLOCK);
  const write = async (offset: number, length: number): Promise<void> => {
    const data = random.bytes(length);
    model.set(data, offset);
    await vfs.write(ROOT, ino, handle, offset, data);
    await vfs.fsync(ROOT, ino, handle, false);
  };
  await write(0, model.length);
  /** Leaves the first bytes of each block. */
  const punch = async (keptBytes: number): Promise<void> => {
    for (let at = keptBytes; at < model.length; at += BLOCK) {
      await vfs.fallocate(ROOT, ino, handle, FALLOC_PUNCH_HOLE | FALLOC_KEEP_SIZE, at, BLOCK - keptBytes);
      model.fill(0, at, at + BLOCK - keptBytes);
    }
  };
  const stored = async () => (await readCounters(cluster.meta.machine.store)).blockBytes;
  const pass = async (seconds: number): Promise<void> => {
    for (let i = 0; i < seconds; i++) {
      timers.advance(1_000);
      await vfs.quiesce();
    }
  };
  const content = (name = 'f') => readPath(cluster.mount(OPTIONS).vfs, name);
  return { ...mount, cluster, ino, handle, model, write, punch, stored, pass, content };
}

describe('unused parts of blocks', () => {
  for (const cipher of [undefined, new ContentCipher(new Uint8Array(32))]) {
    it(`are freed after holes are punched${cipher ? ', in an encrypted cluster' : ''}`, async () => {
      const { vfs, ino, model, punch, stored, pass, content } = await setUp(cipher);
      await punch(100);
      const before = await vfs.getattr(ROOT, ino);
      await pass(2);
      assert.equal(await stored(), BLOCKS * 100);
      assert.deepEqual(await content(), model);
      assert.deepEqual(
        { ...(await vfs.getattr(ROOT, ino)), version: 0, dataVersion: 0 },
        { ...before, version: 0, dataVersion: 0 },
      );
    });
  }

  it('are freed after a file that is not open is truncated', async () => {
    const { vfs, ino, handle, model, stored, pass, content } = await setUp();
    await vfs.release(ino, handle);
    await vfs.setattr(ROOT, ino, { size: BLOCK + 10 });
    await pass(2);
    assert.equal(await stored(), BLOCK + 10);
    assert.deepEqual(await content(), model.subarray(0, BLOCK + 10));
  });

  it('are freed after most of a block is overwritten', async () => {
    const { model, write, stored, pass, content } = await setUp();
    for (let at = 100; at < model.length; at += BLOCK) await write(at, BLOCK - 100);
    await pass(2);
    assert.equal(await stored(), model.length);
    assert.deepEqual(await content(), model);
  });

  it('stay while half of a block is used, and cost no request for new content', async () => {
    const { vfs, meta, blocks, punch, pass } = await setUp();
    const getChunks = meta.getChunks.bind(meta);
    let requests = 0;
    meta.getChunks = (...args) => {
      requests++;
      return getChunks(...args);
    };
    const other = await createFile(vfs, 'g');
    await vfs.write(ROOT, other.ino, other.handle, 0, new Uint8Array(3 * BLOCK));
    await pass(3);
    assert.equal(requests, 0);
    const puts = blocks.puts.length;
    await punch(BLOCK / 2);
    await pass(2);
    assert.deepEqual([requests, blocks.puts.length], [1, puts]);
  });

  it('are freed before an unmount', async () => {
    const { vfs, punch, stored } = await setUp();
    await punch(100);
    await vfs.close();
    assert.equal(await stored(), BLOCKS * 100);
  });

  it('are freed when full block nodes have room again', async () => {
    const { blocks, punch, stored, pass } = await setUp();
    await punch(100);
    blocks.hooks.beforePut = () => Promise.reject(new FsError('ENOSPC'));
    await pass(20);
    assert.equal(await stored(), BLOCKS * BLOCK);
    blocks.hooks.beforePut = (data) =>
      data.length > 100 ? Promise.reject(new FsError('ENOSPC')) : undefined;
    await pass(10);
    assert.equal(await stored(), BLOCKS * 100);
  });

  it('give way to a write of another mount', async () => {
    const { cluster, blocks, ino, model, punch, stored, pass, content } = await setUp();
    await punch(100);
    const other = cluster.mount(OPTIONS).vfs;
    const { handle } = await other.open(ROOT, ino, O_RDWR);
    blocks.hooks.beforePut = async () => {
      blocks.hooks.beforePut = () => undefined;
      await other.write(ROOT, ino, handle, 10, bytes('!!!!'));
      await other.fsync(ROOT, ino, handle, false);
      model.set(bytes('!!!!'), 10);
    };
    await pass(4);
    await settle();
    assert.deepEqual(await content(), model);
    // The copy still has the bytes that were overwritten.
    assert.equal(await stored(), BLOCKS * 100 + 4);
  });

  it('are not copied while another file keeps the blocks, unless the copy is small', async () => {
    const { vfs, ino, handle, model, punch, stored, pass } = await setUp();
    const copy = await createFile(vfs, 'copy');
    await vfs.copyFileRange(ROOT, { ino, handle, offset: 0 }, { ...copy, offset: 0 }, model.length);
    await punch(BLOCK / 4);
    await pass(2);
    assert.equal(await stored(), BLOCKS * BLOCK);
    await punch(100);
    await pass(2);
    await vfs.setattr(ROOT, copy.ino, { size: 0 });
    assert.equal(await stored(), BLOCKS * 100);
  });

  it('leave a file alone that shares the blocks', async () => {
    const { vfs, ino, handle, model, punch, pass, content } = await setUp();
    const copy = await createFile(vfs, 'copy');
    await vfs.copyFileRange(ROOT, { ino, handle, offset: 0 }, { ...copy, offset: 0 }, model.length);
    const original = model.slice();
    await punch(100);
    await pass(2);
    assert.deepEqual([await content(), await content('copy')], [model, original]);
  });
});
