/**
 * Versions count the changes of an inode. So a change that is answered ahead has the same version
 * as that of another mount which overtakes it.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { CHUNK_SIZE_BYTES, KIB, MIB } from '../../../../../src/base/limits.ts';
import { O_APPEND, O_RDWR } from '../../../../../src/base/posix.ts';
import { writeExtents } from '../../../../../src/client/vfs/op.ts';
import { inlineExtent } from '../../../../../src/content/extents.ts';
import { MountScene, type SceneMount } from '../../../../support/meta/mount-scene.ts';
import { bytes, createFile, errnoOf, ROOT, readPath, text } from '../../../../support/mount/vfs-fixture.ts';

/** Offset and length. */
type Write = [number, number];

const [OLD, OURS, THEIRS] = [1, 2, 3];

/** One mount commits `ours` while it is cut off. Another one then commits `theirs`. */
async function overtake(scene: MountScene, size: number, flags: number, ours: Write[][], theirs: Write[][]) {
  const [first, other] = [await scene.mount('first'), await scene.mount('other')];
  await first.files.mkdir('/d');
  const ino = await first.put(await first.busyIn('/d'), 'f', MIB);
  await first.vfs.setattr(ROOT, ino, { size });
  await first.meta.durable();
  const commit = async ({ vfs }: SceneMount, commits: Write[][], byte: number) => {
    const { handle } = await vfs.open(ROOT, ino, flags);
    for (const writes of commits) {
      for (const [at, length] of writes) await vfs.write(ROOT, ino, handle, at, Buffer.alloc(length, byte));
      await vfs.flush(ROOT, ino, handle);
    }
    return handle;
  };
  first.isolate();
  await commit(first, ours, OURS);
  assert.ok(first.meta.hasUnsent);
  const handle = await commit(other, theirs, THEIRS);
  await other.meta.durable();
  scene.cluster.network.heal();
  await first.pause(60_000);
  assert.ok(!first.meta.hasUnsent);
  const expect = async (from: number, expected: Buffer): Promise<void> => {
    const found = Buffer.concat(await other.vfs.read(ROOT, ino, handle, from, 2 * MIB));
    assert.ok(expected.equals(found), `the content begins with ${found[0]}`);
  };
  return { first, ino, expect };
}

const thrice = (length: number): Write[][] => [0, 1, 2].map((i) => [[i * length, length]]);

/** The last commit of each kind causes a rewrite. */
const KINDS: Record<string, Write[][]> = {
  'a sparse block': [[[KIB, MIB - KIB]]],
  'a fragmented window': [Array.from({ length: 70 }, (_, i) => [i * KIB, 1])],
  'inline bytes': thrice(32 * KIB),
};

describe('a rewrite by a mount that was cut off', () => {
  for (const [kind, ours] of Object.entries(KINDS)) {
    it(`of ${kind} keeps the other write, and leaves the error to a program`, () =>
      MountScene.run(async (scene) => {
        const theirs = ours.map((): Write[] => [[0, 100]]);
        const { first, ino, expect } = await overtake(scene, MIB, O_RDWR, ours, theirs);
        await expect(0, Buffer.alloc(MIB, OLD).fill(THEIRS, 0, 100));
        const chmod = () => errnoOf(first.vfs.setattr(ROOT, ino, { mode: 0o600 }));
        assert.deepEqual([await chmod(), await chmod()], ['EIO', undefined]);
      }));
  }

  it('keeps appends that have pushed its own into the next chunk', () =>
    MountScene.run(async (scene) => {
      const size = CHUNK_SIZE_BYTES - 100 * KIB;
      const { expect } = await overtake(scene, size, O_RDWR | O_APPEND, thrice(32 * KIB), thrice(40 * KIB));
      await expect(size, Buffer.concat([Buffer.alloc(120 * KIB, THEIRS), Buffer.alloc(96 * KIB, OURS)]));
    }));
});

describe('a compaction by another mount is no conflict', () => {
  for (const isHeard of [false, true]) {
    for (const outageMs of [0, 60_000]) {
      it(`for a write that has ${isHeard ? '' : 'not '}arrived, ${outageMs} ms before its mount is back`, () =>
        MountScene.run(async (scene) => {
          const [first, other] = [await scene.mount('first'), await scene.mount('other')];
          await first.files.mkdir('/d');
          const { ino, handle } = await createFile(first.vfs, 'f', O_RDWR, await first.busyIn('/d'));
          await first.vfs.write(ROOT, ino, handle, 0, bytes('old text'));
          await first.vfs.fsync(ROOT, ino, handle, false);
          first.isolate({ isHeard });
          await first.vfs.write(ROOT, ino, handle, 0, bytes('new'));
          await first.vfs.flush(ROOT, ino, handle);
          const extents = [inlineExtent(4, bytes('text'))];
          const copy = writeExtents({ ino, extents, clearSuidSgid: false, keepSize: true, keepTimes: true });
          for (let i = 0; i < 2; i++) await other.meta.commit([copy]);
          await first.pause(outageMs);
          scene.cluster.network.heal();
          await first.vfs.fsync(ROOT, ino, handle, false);
          assert.equal(text(await readPath(other.vfs, 'd/f')), 'new text');
          assert.equal(first.meta.stats().conflicts, 0);
        }));
    }
  }
});
