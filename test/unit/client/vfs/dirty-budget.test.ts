/** Writes that wait for the memory of unflushed data. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { VFS_MOUNT_RUNS_MAX } from '../../../../src/client/vfs/limits.ts';
import {
  Cluster,
  createFile,
  gate,
  ROOT,
  readPath,
  SMALL,
  settle,
} from '../../../support/mount/vfs-fixture.ts';

describe('more writers than the memory has room for', () => {
  for (const files of [1, 3]) {
    for (const length of [7, 64, 100, 250]) {
      it(`all succeed with ${length} bytes at a time, in ${files} files`, async () => {
        const cluster = new Cluster();
        const { vfs } = cluster.mount({ ...SMALL, dirtyBytesMax: 256 });
        const opened: Awaited<ReturnType<typeof createFile>>[] = [];
        for (let i = 0; i < files; i++) opened.push(await createFile(vfs, `f${i}`));
        const [writers, rounds] = [16, 3];
        const writeAll = async ({ ino, handle }: (typeof opened)[number], writer: number): Promise<void> => {
          for (let round = 0; round < rounds; round++) {
            await vfs.write(
              ROOT,
              ino,
              handle,
              (writer * rounds + round) * length,
              Buffer.alloc(length, writer),
            );
          }
          await vfs.fsync(ROOT, ino, handle, false);
        };
        const numbers = Array.from({ length: writers }, (_, writer) => writer);
        await Promise.all(opened.flatMap((file) => numbers.map((writer) => writeAll(file, writer))));
        const expected = Buffer.concat(numbers.map((writer) => Buffer.alloc(rounds * length, writer)));
        for (let i = 0; i < files; i++) {
          assert.deepEqual(Buffer.from(await readPath(cluster.mount().vfs, `f${i}`)), expected);
        }
      });
    }
  }
});

describe('a small file beside streams whose blocks are not stored', () => {
  for (const streams of [1, 4]) {
    it(`is written and synced, beside ${streams}`, async () => {
      const cluster = new Cluster();
      const { vfs, blocks } = cluster.mount(SMALL);
      const nodes = gate();
      blocks.hooks.beforePut = nodes.wait;
      const stream = async (name: string): Promise<void> => {
        const { ino, handle } = await createFile(vfs, name);
        for (let at = 0; at < 2 * SMALL.dirtyBytesMax!; at += 16) {
          await vfs.write(ROOT, ino, handle, at, Buffer.alloc(16, at));
        }
        await vfs.fsync(ROOT, ino, handle, false);
      };
      const streamed = Promise.all(Array.from({ length: streams }, (_, i) => stream(`stream${i}`)));
      await settle();
      const { ino, handle } = await createFile(vfs, 'small');
      const content = Buffer.from('small');
      const synced = vfs.write(ROOT, ino, handle, 0, content).then(() => vfs.fsync(ROOT, ino, handle, false));
      await settle();
      assert.deepEqual(Buffer.from(await readPath(cluster.mount().vfs, 'small')), content);
      assert.ok(vfs.stats().dirtyBytes <= SMALL.dirtyBytesMax!);
      nodes.open();
      await Promise.all([synced, streamed]);
    });
  }
});

describe('tiny writes at scattered places', () => {
  for (const files of [1, 4]) {
    it(`wait when they have too many buffers, in ${files} files`, async () => {
      const cluster = new Cluster();
      const { vfs } = cluster.mount();
      const opened = await Promise.all(Array.from({ length: files }, (_, i) => createFile(vfs, `f${i}`)));
      const servers = gate();
      cluster.meta.hooks.beforeCommit = servers.wait;
      const writeAll = async (): Promise<void> => {
        for (let i = 0; i < VFS_MOUNT_RUNS_MAX + 100; i++) {
          const { ino, handle } = opened[i % files]!;
          await vfs.write(ROOT, ino, handle, i * 2 ** 20, Uint8Array.of(1));
        }
      };
      const written = writeAll();
      await settle();
      assert.equal(vfs.stats().dirtyBytes, VFS_MOUNT_RUNS_MAX);
      servers.open();
      await written;
    });
  }
});
