import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { KIB, MIB, NEXT_FILES_MAX } from '../../../../src/base/limits.ts';
import { O_RDONLY } from '../../../../src/base/posix.ts';
import { layoutGroups } from '../../../../src/client/meta/cache/layout-groups.ts';
import {
  bytes,
  Cluster,
  createFile,
  type Mount,
  ROOT,
  readAll,
  readPath,
  settle,
} from '../../../support/mount/vfs-fixture.ts';

const FILES = 120;
const FILE_BYTES = 64 * KIB;
const BY_CREATION = Array.from({ length: FILES }, (_, n) => n);
const BY_NAME = BY_CREATION.toSorted((a, b) => (String(a) < String(b) ? -1 : 1));
const SCATTERED = BY_CREATION.map((n) => (n * 53) % FILES);

const cluster = new Cluster();
const writer = cluster.mount();
for (const n of BY_CREATION) {
  const { ino, handle } = await createFile(writer.vfs, String(n));
  await writer.vfs.write(ROOT, ino, handle, 0, new Uint8Array(FILE_BYTES).fill(n));
  await writer.vfs.flush(ROOT, ino, handle);
}

/** Reads these files. Returns the number of those that were not fetched ahead. */
async function misses({ vfs, blocks }: Mount, files: readonly number[]): Promise<number> {
  let count = 0;
  for (const n of files) {
    if (!blocks.prefetched.includes(writer.blocks.puts[n]!)) count++;
    assert.equal((await readPath(vfs, String(n))).at(-1), n);
    await settle();
  }
  return count;
}

describe('read-ahead in a directory', () => {
  for (const [name, order] of Object.entries({ creation: BY_CREATION, names: BY_NAME })) {
    it(`follows the order of ${name}, even if the cache is small`, async () => {
      const mount = cluster.mount();
      mount.blocks.prefetchBytesMax = 16 * FILE_BYTES;
      assert.equal(await misses(mount, order.slice(0, 60)), 4);
      assert.ok(mount.blocks.prefetched.length <= 60 - 4 + 8, 'at most half of the cache ahead');
      assert.deepEqual(mount.blocks.expected, mount.blocks.prefetched);
    });
  }

  it('fetches a directory that is read without an order, each file once', async () => {
    const mount = cluster.mount();
    assert.ok((await misses(mount, SCATTERED)) < FILES / 6);
    assert.equal(new Set(mount.blocks.prefetched).size, mount.blocks.prefetched.length);
  });

  it('does not do that if the cache cannot hold the directory', async () => {
    const mount = cluster.mount();
    mount.blocks.prefetchBytesMax = (FILES - 1) * FILE_BYTES;
    await misses(mount, SCATTERED.slice(0, 30));
    assert.deepEqual(mount.blocks.prefetched, []);
  });

  it('fetches at most eight times what the program has read', async () => {
    for (const order of [BY_CREATION, SCATTERED]) {
      const mount = cluster.mount();
      for (const [before, n] of order.slice(0, 20).entries()) {
        await misses(mount, [n]);
        assert.ok(mount.blocks.prefetched.length <= (before < 3 ? 0 : 8 * (before + 1)));
      }
    }
  });

  it('fetches nothing for a program that reads only the start of each file', async () => {
    const { vfs, blocks } = cluster.mount();
    for (const n of BY_CREATION) {
      const ino = (await vfs.lookup(ROOT, ROOT_INO, bytes(String(n)))).ino as Ino;
      await readAll(vfs, ino, (await vfs.open(ROOT, ino, O_RDONLY)).handle, FILE_BYTES / 8);
    }
    await settle();
    assert.deepEqual(blocks.prefetched, []);
  });

  it('gives up after a failure, which no reader sees, and begins anew after a pause', async () => {
    const mount = cluster.mount();
    const { firstChunks } = mount.meta;
    let asked = 0;
    mount.meta.firstChunks = () => Promise.reject(new FsError('ETIMEDOUT', `try ${++asked}`));
    assert.equal(await misses(mount, BY_CREATION.slice(0, 20)), 20);
    assert.equal(asked, 1);
    mount.meta.firstChunks = firstChunks;
    mount.timers.advance(11_000);
    assert.equal(await misses(mount, BY_CREATION.slice(20, 40)), 4);
  });

  it('asks for as many layouts at a time as fit into an answer', () => {
    const sizes = (count: number, bytes: number): number[] =>
      layoutGroups(Array.from({ length: count }, (_, ino) => ({ ino, bytes }))).map(({ length }) => length);
    assert.deepEqual(sizes(0, 1), []);
    assert.deepEqual(sizes(NEXT_FILES_MAX + 1, KIB), [NEXT_FILES_MAX, 1]);
    assert.deepEqual(sizes(13, 8 * MIB), [6, 6, 1]);
  });
});
