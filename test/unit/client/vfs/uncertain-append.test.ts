/** Appends whose commit got no answer. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { O_APPEND, O_RDWR } from '../../../../src/base/posix.ts';
import { VFS_INLINE_MOVE_DELAY_MS } from '../../../../src/client/vfs/limits.ts';
import {
  bytes,
  Cluster,
  createFile,
  errnoOf,
  ROOT,
  readAll,
  readPath,
  SMALL,
  settle,
  text,
} from '../../../support/mount/vfs-fixture.ts';

/** The next commit is applied, and its answer is lost. */
function loseNextAnswer({ meta }: Cluster): void {
  meta.hooks.afterCommit = () => {
    delete meta.hooks.afterCommit;
    throw new FsError('ETIMEDOUT');
  };
}

describe('an append without an answer', () => {
  for (const outcome of ['applied', 'not applied', 'overtaken'] as const) {
    it(`is not taken for an equal one of the same commit: ${outcome}`, async () => {
      const cluster = new Cluster();
      const [{ vfs, meta }, other] = [cluster.mount(SMALL), cluster.mount(SMALL).vfs];
      const { ino, handle } = await createFile(vfs, 'log', O_RDWR | O_APPEND);
      const block = 'x'.repeat(SMALL.blockSizeBytes!);
      for (let i = 0; i < 3; i++) await vfs.write(ROOT, ino, handle, 0, bytes(block));
      if (outcome === 'applied') loseNextAnswer(cluster);
      else meta.failNextCommit(new FsError('ETIMEDOUT'));
      assert.equal(await errnoOf(vfs.fsync(ROOT, ino, handle, false)), 'ETIMEDOUT');
      const between = outcome === 'overtaken' ? 'y'.repeat(100) : '';
      const opened = await other.open(ROOT, ino, O_RDWR | O_APPEND);
      await other.write(ROOT, ino, opened.handle, 0, bytes(between));
      await other.fsync(ROOT, ino, opened.handle, false);
      await vfs.fsync(ROOT, ino, handle, false);
      assert.equal(text(await readPath(other, 'log')), between + block.repeat(3));
    });
  }

  for (const isApplied of [true, false]) {
    it(`shows once on its own mount before it is tried again: ${isApplied ? '' : 'not '}applied`, async () => {
      const cluster = new Cluster();
      const [{ vfs, meta }, other] = [cluster.mount(SMALL), cluster.mount(SMALL).vfs];
      const { ino, handle } = await createFile(vfs, 'log', O_RDWR | O_APPEND);
      const block = 'x'.repeat(SMALL.blockSizeBytes!);
      for (let i = 0; i < 3; i++) await vfs.write(ROOT, ino, handle, 0, bytes(block));
      if (isApplied) loseNextAnswer(cluster);
      else meta.failNextCommit(new FsError('ETIMEDOUT'));
      assert.equal(await errnoOf(vfs.fsync(ROOT, ino, handle, false)), 'ETIMEDOUT');
      const opened = await other.open(ROOT, ino, O_RDWR | O_APPEND);
      await other.write(ROOT, ino, opened.handle, 0, bytes('y'));
      await other.fsync(ROOT, ino, opened.handle, false);
      const expected = isApplied ? `${block.repeat(3)}y` : `y${block.repeat(3)}`;
      assert.equal((await vfs.setattr(ROOT, ino, { mode: 0o600 })).size, expected.length);
      assert.equal((await vfs.getattr(ROOT, ino)).size, expected.length);
      assert.equal(text(await readAll(vfs, ino, handle)), expected);
      await vfs.fsync(ROOT, ino, handle, false);
      assert.equal(text(await readPath(other, 'log')), expected);
    });
  }

  it('is not taken for a write of the same commit', async () => {
    const { vfs, meta } = new Cluster().mount();
    const { ino, handle } = await createFile(vfs, 'log');
    for (const append of [false, true]) await vfs.write(ROOT, ino, handle, 0, bytes('line '), { append });
    meta.failNextCommit(new FsError('ETIMEDOUT'));
    assert.equal(await errnoOf(vfs.fsync(ROOT, ino, handle, false)), 'ETIMEDOUT');
    await vfs.fsync(ROOT, ino, handle, false);
    assert.equal(text(await readAll(vfs, ino, handle)), 'line line ');
  });

  it('happens once if the inline bytes of its chunk are due for compaction', async () => {
    const cluster = new Cluster();
    const { vfs, timers } = cluster.mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'log', O_RDWR | O_APPEND);
    const lines = ['a', 'b', 'c', 'd', 'e'].map((letter) => letter.repeat(20));
    for (const line of lines) {
      await vfs.write(ROOT, ino, handle, 0, bytes(line));
      if (line === lines.at(-1)) loseNextAnswer(cluster);
      await errnoOf(vfs.fsync(ROOT, ino, handle, false));
    }
    timers.advance(VFS_INLINE_MOVE_DELAY_MS);
    await settle();
    await vfs.fsync(ROOT, ino, handle, false);
    assert.equal(text(await readPath(cluster.mount().vfs, 'log')), lines.join(''));
  });
});
