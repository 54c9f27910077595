import assert from 'node:assert/strict';
import { it } from 'node:test';
import { BLOCK_SIZE_BYTES_MAX, CHUNK_SIZE_BYTES } from '../../../../src/base/limits.ts';
import { O_RDWR, O_TRUNC } from '../../../../src/base/posix.ts';
import {
  FALLOC_KEEP_SIZE,
  FALLOC_PUNCH_HOLE,
  FALLOC_ZERO_RANGE,
} from '../../../../src/client/vfs/ops/fallocate.ts';
import { MountScene } from '../../../support/meta/mount-scene.ts';
import { bytes, errnoOf, ROOT } from '../../../support/mount/vfs-fixture.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

const GIB = 2 ** 30;
const BLOCK = BLOCK_SIZE_BYTES_MAX;
const STEP = 64 * CHUNK_SIZE_BYTES;
const SECOND_RUN = 2 ** 45;

/** A file with two runs of data and a long hole. `freed` gets the bytes that each command frees. */
async function largeFile(scene: MountScene, worksAhead: boolean, runBytes: number) {
  scene.cluster.addBlockNode().capacityBytes = 2 ** 50;
  const mount = await scene.mount('a', { worksAhead });
  const { meta, vfs } = mount;
  const { attr, handle } = await vfs.create(ROOT, await mount.busyIn('/'), bytes('f'), 0o644, O_RDWR);
  const ino = attr.ino as never;
  for (const start of [0, SECOND_RUN]) {
    for (let at = start; at < start + runBytes; at += 10 * GIB) {
      const extents = Array.from({ length: (10 * GIB) / BLOCK }, (_, i) =>
        op.block(at + i * BLOCK, BLOCK, 'block'),
      );
      await meta.commit([op.write(ino, extents)], { uploadedAt: meta.seenIndex() });
    }
  }
  await meta.durable();
  await vfs.getattr(ROOT, ino);
  await vfs.write(ROOT, ino, handle, SECOND_RUN / 2, bytes('unflushed'));
  const freed: number[] = [];
  scene.cluster.member(0).replica.onApplied((batch) => {
    for (const { changes } of batch.map(({ outcome }) => outcome)) {
      const before = changes?.before[0]?.allocatedBytes;
      if (before !== undefined) freed.push(before - changes!.inodes[0]!.attr.allocatedBytes);
    }
  });
  let readers = 0;
  const stored = async () => {
    await vfs.fsync(ROOT, ino, handle, false);
    const { size, allocatedBytes } = await (await scene.mount(`reader-${readers++}`)).meta.getattr(ino);
    return { size, allocatedBytes };
  };
  /** A signal that is aborted when the first step is done. */
  const afterOneStep = (): AbortSignal => {
    const abort = new AbortController();
    const durable = meta.durable.bind(meta);
    meta.durable = (signal) => durable(signal).then(() => abort.abort());
    return abort.signal;
  };
  return { vfs, ino, handle, freed, stored, afterOneStep };
}

const SIZE = SECOND_RUN + 10 * GIB;
const HOLES = [
  { what: 'a punched hole', mode: FALLOC_PUNCH_HOLE | FALLOC_KEEP_SIZE, end: SIZE - 7, left: 12 },
  { what: 'a range of zeros beyond the end', mode: FALLOC_ZERO_RANGE, end: 2 * SIZE, left: 5 },
];

for (const worksAhead of [false, true]) {
  const where = worksAhead ? ', under a delegation' : '';
  for (const { what, mode, end, left } of HOLES) {
    it(`${what} frees at most 64 chunks in one command${where}`, () =>
      MountScene.run(async (scene) => {
        const { vfs, ino, handle, freed, stored } = await largeFile(scene, worksAhead, 10 * GIB);
        await vfs.fallocate(ROOT, ino, handle, mode, 5, end - 5);
        assert.deepEqual(await stored(), { size: Math.max(SIZE, end), allocatedBytes: left });
        assert.ok(Math.max(...freed) <= STEP, `${freed}`);
        assert.ok(freed.length < 12, 'the hole between the runs takes no commits');
      }));
  }

  it(`a range over 20 GiB of data is reserved in steps${where}`, () =>
    MountScene.run(async (scene) => {
      const { vfs, ino, handle, freed, stored } = await largeFile(scene, worksAhead, 10 * GIB);
      await vfs.fallocate(ROOT, ino, handle, 0, 0, 2 * SIZE);
      const { size, allocatedBytes } = await stored();
      assert.deepEqual(
        [size, (await vfs.getattr(ROOT, ino)).reserved?.bytes],
        [2 * SIZE, size - allocatedBytes],
      );
      assert.ok(freed.length >= (20 * GIB) / STEP, `${freed}`);
    }));

  it(`a truncation of 80 GiB frees at most 64 chunks in one command${where}`, () =>
    MountScene.run(async (scene) => {
      const { vfs, ino, handle, freed, stored } = await largeFile(scene, worksAhead, 40 * GIB);
      await vfs.setattr(ROOT, ino, { size: 5 }, handle);
      assert.deepEqual(await stored(), { size: 5, allocatedBytes: 5 });
      // The first step commits the unflushed bytes, and a later one frees them.
      assert.ok(Math.max(...freed) <= STEP + 'unflushed'.length, `${freed}`);
      assert.ok(freed.length < 24, 'the hole between the runs takes no commits');
    }));
}

it('a truncation of 80 GiB takes steps also if the mount does not have the file open', () =>
  MountScene.run(async (scene) => {
    const { ino, freed, stored } = await largeFile(scene, false, 40 * GIB);
    await stored();
    assert.equal((await (await scene.mount('b')).vfs.setattr(ROOT, ino, { size: 0 })).allocatedBytes, 0);
    assert.ok(Math.max(...freed) <= STEP, `${freed}`);
  }));

it('a truncation that frees up to 64 GiB of a larger file is one command', () =>
  MountScene.run(async (scene) => {
    const { vfs, ino, handle, freed, stored } = await largeFile(scene, false, 40 * GIB);
    await vfs.setattr(ROOT, ino, { size: 30 * GIB }, handle);
    assert.deepEqual(await stored(), { size: 30 * GIB, allocatedBytes: 30 * GIB });
    assert.deepEqual(freed, [50 * GIB]);
  }));

for (const [what, change] of Object.entries({ grows: 100, 'shrinks a little': -100 })) {
  it(`a truncation by which a file of 80 GiB ${what} keeps a write that is called after it`, () =>
    MountScene.run(async (scene) => {
      const { vfs, ino, handle, stored } = await largeFile(scene, false, 40 * GIB);
      const size = (await stored()).size + change;
      await Promise.all([
        vfs.setattr(ROOT, ino, { size }, handle),
        vfs.write(ROOT, ino, handle, size, bytes('later')),
      ]);
      assert.equal((await stored()).size, size + 5);
    }));
}

it('an interrupted O_TRUNC of a user leaves no shortened file with a setuid bit', () =>
  MountScene.run(async (scene) => {
    const { vfs, ino, stored, afterOneStep } = await largeFile(scene, false, 40 * GIB);
    const before = await stored();
    await vfs.setattr(ROOT, ino, { mode: 0o4777 });
    const ctx = { caller: { uid: 1000, gid: 1000, pid: 2 }, signal: afterOneStep() };
    assert.equal(await errnoOf(vfs.open(ctx, ino, O_RDWR | O_TRUNC)), 'EINTR');
    const { size, mode } = await vfs.getattr(ROOT, ino);
    assert.ok(size < before.size);
    assert.equal(mode & 0o7777, 0o777);
  }));

for (const call of ['hole', 'truncation']) {
  it(`the kernel drops its pages after a ${call} that was made only in part`, () =>
    MountScene.run(async (scene) => {
      const { vfs, ino, handle, stored, afterOneStep } = await largeFile(scene, false, 40 * GIB);
      const before = await stored();
      await vfs.open(ROOT, ino, O_RDWR);
      const dropped: number[] = [];
      vfs.onInvalidate((all) => dropped.push(...all.filter(({ data }) => data).map((each) => each.ino)));
      const ctx = { ...ROOT, signal: afterOneStep() };
      const freeing =
        call === 'hole'
          ? vfs.fallocate(ctx, ino, handle, FALLOC_PUNCH_HOLE | FALLOC_KEEP_SIZE, 0, before.size)
          : vfs.setattr(ctx, ino, { size: 0 }, handle);
      assert.equal(await errnoOf(freeing), 'EINTR');
      assert.ok((await stored()).allocatedBytes < before.allocatedBytes);
      assert.deepEqual(dropped, [ino]);
      assert.equal((await vfs.open(ROOT, ino, O_RDWR)).keepCache, false);
    }));
}
