/** Data whose commit got no answer. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { O_APPEND, O_RDWR } from '../../../../src/base/posix.ts';
import { VFS_INLINE_MOVE_DELAY_MS } from '../../../../src/client/vfs/limits.ts';
import { MountScene } from '../../../support/meta/mount-scene.ts';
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

describe('the search for an append', () => {
  it('finds it at every place in a window, after another mount has compacted it', async () => {
    for (let before = 0; before <= SMALL.blockSizeBytes!; before += 4) {
      const cluster = new Cluster();
      const [{ vfs }, other] = [cluster.mount(SMALL), cluster.mount(SMALL).vfs];
      const { ino, handle } = await createFile(vfs, 'log', O_RDWR | O_APPEND);
      const opened = await other.open(ROOT, ino, O_RDWR | O_APPEND);
      const append = async (count: number): Promise<void> => {
        await other.write(ROOT, ino, opened.handle, 0, bytes('.'.repeat(count)));
        await other.fsync(ROOT, ino, opened.handle, false);
      };
      await append(before);
      await vfs.write(ROOT, ino, handle, 0, bytes('one line'));
      loseNextAnswer(cluster);
      assert.equal(await errnoOf(vfs.fsync(ROOT, ino, handle, false)), 'ETIMEDOUT');
      for (let i = 0; i < 5; i++) await append(20);
      await other.quiesce();
      assert.ok(other.stats().windowsCompacted > 0);
      await vfs.fsync(ROOT, ino, handle, false);
      assert.equal(text(await readPath(other, 'log')), `${'.'.repeat(before)}one line${'.'.repeat(100)}`);
    }
  });

  it('is not misled by a write over its bytes', async () => {
    const cluster = new Cluster();
    const { vfs } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'log');
    await vfs.write(ROOT, ino, handle, 0, bytes('line'), { append: true });
    await vfs.write(ROOT, ino, handle, 0, bytes('f'));
    loseNextAnswer(cluster);
    assert.equal(await errnoOf(vfs.fsync(ROOT, ino, handle, false)), 'ETIMEDOUT');
    await vfs.fsync(ROOT, ino, handle, false);
    assert.equal(text(await readAll(vfs, ino, handle)), 'fine');
  });
});

describe('data whose fsync has timed out', () => {
  /** The commit gets as far as `stage`. Another mount then writes `+!`. */
  const CASES = [
    { stage: 'never sent', append: true, expected: '+!+' },
    { stage: 'held at the leader', append: true, expected: '++!' },
    { stage: 'applied', append: true, expected: '++!' },
    { stage: 'never sent', append: false, expected: '-!' },
    { stage: 'applied', append: false, expected: '+!' },
  ];
  for (const { stage, append, expected } of CASES) {
    it(`takes effect once: ${append ? 'an append' : 'a write'} that was ${stage}`, () =>
      MountScene.run(async (scene) => {
        const { network, leader } = scene.cluster;
        const other = await scene.mount('other', { worksAhead: false });
        const theirs = await createFile(other.vfs, 'f');
        const { ino } = theirs;
        const first = await scene.mount('first', { worksAhead: false, timeoutMs: 1_000 });
        const { handle } = await first.vfs.open(ROOT, ino, O_RDWR);
        const fsync = () => errnoOf(first.vfs.fsync(ROOT, ino, handle, false));
        if (stage === 'held at the leader') leader!.replica.hold();
        else first.isolate({ isHeard: stage === 'applied' });
        if (stage === 'never sent') await first.pause(40_000);
        await first.vfs.write(ROOT, ino, handle, 0, bytes(append ? '+' : '-'), { append });
        assert.deepEqual([await fsync(), await fsync()], ['ETIMEDOUT', 'ETIMEDOUT']);
        leader!.replica.release();
        await other.vfs.write(ROOT, ino, theirs.handle, 0, bytes('+!'), { append });
        await other.vfs.fsync(ROOT, ino, theirs.handle, false);
        network.heal();
        await first.pause(40_000);
        for (const { vfs } of [first, other]) assert.equal(text(await readPath(vfs, 'f')), expected);
      }));
  }
});
