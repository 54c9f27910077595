/**
 * Versions count the changes of an inode. So a change that is answered ahead has the same version
 * as that of another mount which overtakes it.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { CHUNK_SIZE_BYTES, KIB, MIB } from '../../../../../src/base/limits.ts';
import { O_APPEND, O_RDWR } from '../../../../../src/base/posix.ts';
import { MountScene, type SceneMount } from '../../../../support/meta/mount-scene.ts';
import { errnoOf, ROOT } from '../../../../support/mount/vfs-fixture.ts';

/** Offset and length. */
type Write = [number, number];

const [OLD, OURS, THEIRS] = [1, 2, 3];

/** One mount commits `ours` while it is cut off. Another one then commits `theirs`. */
async function overtake(scene: MountScene, size: number, flags: number, ours: Write[][], theirs: Write[][]) {
  const { network, members } = scene.cluster;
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
  for (const { address } of members) network.cutOneWay('first', address);
  await commit(first, ours, OURS);
  assert.ok(first.meta.hasUnsent);
  const handle = await commit(other, theirs, THEIRS);
  await other.meta.durable();
  network.heal();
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
