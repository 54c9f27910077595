import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { SESSION_TTL_MS } from '../../../src/base/limits.ts';
import { BATCH_DELAY_MS } from '../../../src/client/limits.ts';
import type { Vfs } from '../../../src/client/vfs/vfs.ts';
import type { SetAttrRequest } from '../../../src/ports/file-system.ts';
import {
  AFTER_EVERY_KIND,
  all,
  append,
  CASES,
  EVERY_KIND,
  LARGE,
  look,
  mkdir,
  mv,
  patch,
  put,
  removeAll,
  rm,
  Scene,
  START,
  save,
  type Tree,
  type Work,
} from '../../support/mount/replay-scene.ts';
import { bytes, ROOT, text } from '../../support/mount/vfs-fixture.ts';
import { collectGarbage } from '../../support/namespace/collect-garbage.ts';

for (const ending of ['delegation', 'session']) {
  describe(`pending changes whose ${ending} has ended`, () => {
    const end = async (scene: Scene, others: Work): Promise<void> => {
      if (ending === 'session') await scene.expire();
      await scene.run(others(scene.b));
    };

    for (const [what, own, others, tree, conflicts] of CASES) {
      it(`are replayed if ${what}`, async () => {
        const scene = await Scene.begin();
        await scene.cutOff(own);
        await end(scene, others);
        await scene.heal();
        await scene.check(tree, conflicts);
        assert.ok(scene.a.meta.stats().changesReplayed > 0);
      });
    }

    it('keep the mode and the attributes that another mount has set, and set the others', async () => {
      const scene = await Scene.begin();
      const tag =
        (value: string, path: string): Work =>
        async (mount) =>
          mount.vfs.setxattr(ROOT, await mount.ino(path), bytes('user.a'), bytes(value), { flags: 0 });
      const chmod =
        (path: string, mode: number): Work =>
        (mount) =>
          mount.chmod(path, mode);
      await scene.cutOff(all(chmod('d/f', 0o600), chmod('d/g', 0o600), tag('A', 'd/f'), tag('A', 'd/g')));
      await end(scene, all(chmod('d/f', 0o640), tag('B', 'd/g')));
      await scene.heal();
      for (const [path, mode, value] of [
        ['d/f', 0o640, 'A'],
        ['d/g', 0o600, 'B'],
      ] as const) {
        assert.equal((await scene.run(scene.b.stat(path))).mode & 0o777, mode);
        const ino = await scene.run(scene.b.ino(path));
        assert.equal(text(await scene.run(scene.b.vfs.getxattr(ROOT, ino, bytes('user.a')))), value);
      }
      await scene.check(START, 2);
    });

    it('come before a change that was sent behind them, or made during the outage', async () => {
      const scene = await Scene.begin();
      const { a } = scene;
      const directory = await scene.run(a.ino('d'));
      await scene.cutOff(all(put('d/1', 'one'), put('d/2', 'two')));
      const root = (await scene.run(a.stat('d'))).parent as never;
      const move = (name: string): Promise<void> =>
        a.vfs.rename(ROOT, directory, bytes(name), root, bytes(name), 0);
      const sent = move('1').catch((error: unknown) => {
        // It was sent into the session that ended, so its outcome is unknown.
        assert.deepEqual([ending, (error as FsError).code], ['session', 'EIO']);
        return move('1');
      });
      await scene.cluster.timers.advance(2_000);
      const queued = move('2');
      await end(scene, look);
      await scene.heal();
      await scene.run(Promise.all([sent, queued]));
      await scene.check({ ...START, 1: 'one', 2: 'two' });
    });

    it('leave open files and directories usable under their numbers', async () => {
      const scene = await Scene.begin();
      const { a, b } = scene;
      await scene.run(a.mkdir('d/sub'));
      const directory = await scene.run(a.ino('d/sub'));
      const file = await scene.run(a.open('d/sub/open'));
      await scene.cutOff(() => a.write(file, 0, 'one '));
      await scene.run(a.vfs.write(ROOT, file.ino, file.handle, 4, bytes('two ')));
      await end(scene, look);
      await scene.heal();
      await scene.run(a.vfs.mkdir(ROOT, directory, bytes('later'), 0o755));
      await scene.run(
        a.vfs
          .fsync(ROOT, file.ino, file.handle, false)
          .catch(() => a.vfs.fsync(ROOT, file.ino, file.handle, false)),
      );
      await scene.run(b.append('d/sub/open', 'three'));
      assert.equal(await scene.run(a.read(file)), 'one two three');
      assert.equal(await scene.run(a.ino('d/sub/open')), file.ino);
      await scene.check({ ...START, 'd/sub/open': 'one two three', 'd/sub/later': '/' });
    });

    it('upload blocks again that were collected, even if the block nodes are away at first', async () => {
      const scene = await Scene.begin();
      await scene.cutOff(put('d/large', LARGE));
      await end(scene, look);
      collectGarbage(scene.cluster.machine);
      scene.blocks.clear();
      for (let i = 0; i < 30; i++) scene.a.blocks.failNextPut(new FsError('ETIMEDOUT'));
      await scene.heal();
      await scene.check({ ...START, 'd/large': LARGE });
    });

    it('keep the blocks that were written just before a copy whose source was changed', async () => {
      const scene = await Scene.begin();
      const { a } = scene;
      await scene.run(a.put('d/g', LARGE).then(() => a.meta.durable()));
      const head = 'H'.repeat(LARGE.length);
      const [source, target] = [await scene.run(a.open('d/g')), await scene.run(a.open('d/f'))];
      await scene.cutOff(async ({ vfs }) => {
        await vfs.write(ROOT, target.ino, target.handle, 0, bytes(head));
        const to = { ...target, offset: head.length };
        await vfs.copyFileRange(ROOT, { ...source, offset: 0 }, to, LARGE.length);
      });
      await end(scene, append('d/g', 'B'));
      collectGarbage(scene.cluster.machine);
      await scene.heal();
      await scene.check({ 'd/f': head + LARGE, 'd/g': `${LARGE}B` });
    });

    it('wait for full block nodes, so that a save does not leave an empty file', async () => {
      const scene = await Scene.begin();
      await scene.cutOff(save('d/f', LARGE));
      await end(scene, look);
      collectGarbage(scene.cluster.machine);
      scene.blocks.clear();
      for (let i = 0; i < 3; i++) scene.a.blocks.failNextPut(new FsError('ENOSPC'));
      await scene.heal();
      await scene.check({ ...START, 'd/f': LARGE });
    });

    for (const isApplied of [true, false]) {
      it(`take effect once if the session ends ${isApplied ? 'after' : 'before'} any step of the replay`, async () => {
        const own = all(
          put('d/n', 'A'),
          append('d/f', '+'),
          patch('d/g', 0, 'A'),
          mv('d/n', 'd/m'),
          rm('d/f'),
        );
        for (let count = 1; ; count++) {
          const scene = await Scene.begin();
          await scene.cutOff(all((mount) => mount.ln('d/f', 'd/l'), own));
          await end(scene, patch('d/g', 1, 'B'));
          if (!(await scene.stallReplay(count, isApplied))) return assert.ok(count > 8);
          await scene.expire();
          await scene.heal();
          await scene.check({ 'd/m': 'A', 'd/l': 'old+', 'd/g': 'oBher', 'd/g!': 'Ather' }, 1);
        }
      });
    }
  });
}

describe('a replay that removes one of two names of a file', () => {
  const REMOVALS: [what: string, removal: Work][] = [
    ['by unlink', rm('d/l')],
    ['by a rename onto it', mv('d/g', 'd/l')],
  ];
  async function linked(): Promise<Scene> {
    const scene = await Scene.begin();
    await scene.run(scene.a.ln('d/f', 'd/l'));
    await scene.run(scene.a.meta.durable());
    return scene;
  }
  const contents = async (scene: Scene): Promise<string[]> => Object.values(await scene.run(scene.b.tree()));

  for (const [what, removal] of REMOVALS) {
    it(`${what} keeps the conflict copy that stands for both`, async () => {
      const scene = await linked();
      await scene.cutOff(all(put('d/f', 'A'), removal));
      await scene.run(scene.b.put('d/f', 'B'));
      await scene.heal();
      assert.deepEqual(new Set(await contents(scene)), new Set(['A', 'B', 'other']));
    });

    it(`${what} keeps the file if another mount has removed the other name`, async () => {
      const scene = await linked();
      await scene.cutOff(removal);
      await scene.run(scene.b.rm('d/f'));
      await scene.heal();
      assert.deepEqual((await contents(scene)).sort(), ['old', 'other']);
      assert.equal(scene.a.meta.stats().conflicts, 1);
    });
  }

  it('keeps the file if the batch was applied, and another mount has moved the file to that name', async () => {
    const scene = await linked();
    await scene.run(scene.a.rm('d/l'));
    await scene.cluster.timers.until(scene.loseAnswer(1), 2 * BATCH_DELAY_MS, 'the batch');
    await scene.expire();
    await scene.run(scene.b.mv('d/f', 'd/l'));
    await scene.heal();
    await scene.check({ 'd/l': 'old', 'd/g': 'other' }, 1);
  });

  it('removes the file if it removes the other name too', async () => {
    const scene = await linked();
    await scene.cutOff(all(rm('d/l'), rm('d/f')));
    await scene.run(look(scene.b));
    await scene.heal();
    await scene.check({ 'd/g': 'other' });
  });
});

describe('a step whose answer was lost with the session', () => {
  const TAG = bytes('user.a');
  const onFile =
    (work: (vfs: Vfs, ino: Ino) => Promise<unknown>): Work =>
    async (mount) =>
      work(mount.vfs, await mount.ino('d/f'));
  const set = (request: SetAttrRequest): Work => onFile((vfs, ino) => vfs.setattr(ROOT, ino, request));
  const STEPS: Record<string, Work> = {
    chmod: set({ mode: 0o604 }),
    chown: set({ uid: 7 }),
    utimes: set({ mtime: 'now', atime: 'now' }),
    'utimes with a ctime': set({ atime: 'now', ctime: { sec: 5, nsec: 6 } }),
    setxattr: onFile((vfs, ino) => vfs.setxattr(ROOT, ino, TAG, bytes('A'), { flags: 0 })),
    truncate: set({ size: 1 }),
    write: patch('d/f', 1, 'A'),
    append: append('d/f', 'A'),
  };

  async function replayInDoubt(scene: Scene, others: Work, isApplied: boolean): Promise<void> {
    await scene.expire();
    await scene.run(others(scene.b));
    const isLost = scene.loseAnswer(1, isApplied);
    scene.cluster.network.heal();
    await scene.cluster.timers.until(isLost, 60_000, 'the first step');
    await scene.expire();
    await scene.heal();
  }

  for (const [what, step] of Object.entries(STEPS)) {
    it(`takes effect once: ${what}`, async () => {
      for (const isApplied of [true, false]) {
        const scene = await Scene.begin();
        const answered = await scene.run(step(scene.a).then(() => scene.a.stat('d/f')));
        scene.cut();
        await replayInDoubt(scene, look, isApplied);
        assert.deepEqual(await scene.run(scene.b.stat('d/f')), answered);
      }
    });

    it(`is not repeated as part of a batch, if the file has moved since: ${what}`, async () => {
      const scene = await Scene.begin();
      await scene.run(step(scene.a));
      await scene.cluster.timers.until(scene.loseAnswer(1), 2 * BATCH_DELAY_MS, 'the batch');
      await scene.expire();
      const moved = await scene.run(scene.b.mv('d/f', 'm').then(() => scene.b.stat('m')));
      await scene.heal();
      assert.deepEqual(await scene.run(scene.b.stat('m')), moved);
    });

    it(`does not hide the earlier chgrp of another mount from later steps: ${what}`, async () => {
      const scene = await Scene.begin();
      await scene.cutOff(all(step, set({ gid: 8 })));
      await replayInDoubt(scene, set({ gid: 9 }), true);
      assert.equal((await scene.run(scene.b.stat('d/f'))).gid, 9);
      assert.equal(scene.a.meta.stats().conflicts, 1);
    });
  }
});

describe('a conflict', () => {
  it('is in the log, and fails the next fsync of the file and the next change in its directory', async () => {
    const scene = await Scene.begin();
    const { a, b } = scene;
    const file = await scene.run(a.open('d/f'));
    // The copy will have a lower version than the original.
    for (let i = 0; i < 10; i++) await scene.run(a.write(file, 0, 'o'));
    await scene.run(a.meta.durable());
    await scene.cutOff(() => a.write(file, 0, 'A'));
    await scene.run(b.put('d/f', 'B'));
    await scene.heal();
    const logged = scene.cluster.logger.lines.find(({ message }) => message.startsWith('conflict:'));
    assert.match(JSON.stringify(logged?.fields), /"path":"\/d\/f","keptAs":"\/d\/f \(conflict of a, /);
    await scene.run(a.put('elsewhere', 'x'));
    await assert.rejects(scene.run(a.rm('d/f')), { code: 'EIO' });
    await assert.rejects(scene.run(a.vfs.fsync(ROOT, file.ino, file.handle, false)), { code: 'EIO' });
    await scene.run(a.put('d/next', 'x'));
    // The descriptor stays with the content of its program.
    await assert.rejects(scene.run(a.write(file, 3, '!')), { code: 'EIO' });
    await scene.run(a.vfs.flush(ROOT, file.ino, file.handle));
    assert.equal(await scene.run(a.read(file)), 'Ald!');
    await scene.check({ ...START, 'd/f': 'B', 'd/f!': 'Ald!', 'd/next': 'x', elsewhere: 'x' }, 1);
  });

  const TAG = bytes('user.a');
  const XATTR_REPLACE = 2;
  const XATTR_CHANGES: Record<string, (vfs: Vfs, ino: Ino) => Promise<unknown>> = {
    removal: (vfs, ino) => vfs.removexattr(ROOT, ino, TAG),
    replacement: (vfs, ino) => vfs.setxattr(ROOT, ino, TAG, bytes('new'), { flags: XATTR_REPLACE }),
  };
  for (const [what, change] of Object.entries(XATTR_CHANGES)) {
    it(`keeps what was written after the ${what} of an extended attribute that the copy lacks`, async () => {
      const scene = await Scene.begin();
      const { a, b } = scene;
      const ino = await scene.run(a.ino('d/f'));
      await scene.run(a.vfs.setxattr(ROOT, ino, TAG, bytes('old'), { flags: 0 }));
      await scene.run(a.meta.durable());
      await scene.cutOff(all(append('d/f', 'A'), ({ vfs }) => change(vfs, ino), patch('d/f', 0, 'A')));
      await scene.run(b.append('d/f', 'B'));
      await scene.heal();
      await scene.check({ ...START, 'd/f': 'oldBA', 'd/f!': 'AldA' }, 1);
    });
  }

  it('in a removed directory is kept where only its owner can look', async () => {
    const scene = await Scene.begin();
    const { a, b } = scene;
    const directory = await scene.run(a.ino('d'));
    const user = { caller: { uid: 7, gid: 8, pid: 1 } };
    await scene.cutOff(() => a.vfs.mknod(user, directory, bytes('n'), 0o100644, 0));
    await scene.run(removeAll(b));
    await scene.heal();
    const [path = ''] = Object.keys(await scene.run(b.tree()));
    const { mode, uid } = await scene.run(b.stat(path.split('/')[0]!));
    assert.deepEqual([mode & 0o777, uid], [0o700, 7]);
  });
});

describe('a batch whose answer was lost with the session', () => {
  const DOUBTS: [what: string, own: Work, others: Work, tree: Tree, conflicts: number][] = [
    ['nobody has changed anything', EVERY_KIND, look, AFTER_EVERY_KIND, 0],
    ['its file has moved', put('d/n', 'A'), mv('d/n', 'm'), { ...START, m: 'A' }, 0],
    [
      'it only appends',
      append('d/f', 'A'),
      (mount) => mount.chmod('d/f', 0o600),
      { ...START, 'd/f': 'oldA' },
      0,
    ],
    ['it only renames', mv('d/f', 'd/n'), put('d/f', 'B'), { ...START, 'd/f': 'B', 'd/n': 'old' }, 0],
    [
      'no inode can tell',
      append('d/f', 'A'),
      append('d/f', 'B'),
      { ...START, 'd/f': 'oldAB', 'd/f!': 'oldA' },
      1,
    ],
  ];
  for (const [what, own, others, tree, conflicts] of DOUBTS) {
    it(`does not take effect again if ${what}`, async () => {
      const scene = await Scene.begin();
      await scene.run(own(scene.a));
      await scene.cluster.timers.until(scene.loseAnswer(1), 2 * BATCH_DELAY_MS, 'the batch');
      await scene.expire();
      await scene.run(others(scene.b));
      await scene.heal();
      await scene.check(tree, conflicts);
    });
  }
});

it('closed files outlast servers that are away for an hour', async () => {
  const scene = await Scene.begin();
  const { a, cluster } = scene;
  const file = await scene.run(a.open('d/late'));
  await scene.cutOff(put('d/early', 'early'));
  await cluster.timers.advance(2_000);
  await assert.rejects(scene.run(a.write(file, 0, 'late')), { code: 'ETIMEDOUT' });
  await scene.run(a.vfs.release(file.ino, file.handle));
  await scene.run(scene.b.meta.close());
  await cluster.timers.advance(3_600_000);
  await scene.heal();
  await cluster.timers.until(() => a.vfs.stats().dirtyBytes === 0, 2 * SESSION_TTL_MS, 'the write-back');
  assert.deepEqual(await scene.run(a.tree()), { ...START, 'd/early': 'early', 'd/late': 'late' });
});

for (const when of ['before', 'during']) {
  it(`closed files are kept as copies if the epoch ends ${when} the replay, and nothing else changes`, async () => {
    const scene = await Scene.begin();
    await scene.cutOff(all(mkdir('d/sub'), put('d/sub/n', LARGE), append('d/f', 'A'), save('d/g', 'A')));
    await scene.expire();
    if (when === 'during') {
      const isLost = scene.loseAnswer(1, false);
      scene.cluster.network.heal();
      await scene.cluster.timers.until(isLost, 60_000, 'the replay');
      await scene.expire();
    }
    scene.blocks.clear();
    await scene.recover();
    await scene.heal();
    const copies = { 'recovered!/d/sub/n': LARGE, 'recovered!/d/f': 'oldA', 'recovered!/d/g': 'A' };
    await scene.check({ ...START, ...copies }, 3);
  });
}

it('files that are open during a recovery are stale, and can be opened again', async () => {
  const scene = await Scene.begin();
  const { a } = scene;
  const [written, read] = [await scene.run(a.open('d/f')), await scene.run(a.open('d/g'))];
  await scene.run(a.meta.durable());
  scene.cut();
  await scene.expire();
  await scene.run(a.vfs.write(ROOT, written.ino, written.handle, 0, bytes('unflushed')));
  await scene.cluster.timers.advance(1_000);
  await scene.recover();
  await scene.heal();
  await scene.cluster.timers.until(() => a.meta.stamp?.epoch === 'e1', 60_000, 'the new epoch');
  await assert.rejects(scene.run(a.write(written, 0, 'x')), { code: 'ESTALE' });
  await assert.rejects(scene.run(a.vfs.fsync(ROOT, written.ino, written.handle, false)), { code: 'ESTALE' });
  await assert.rejects(scene.run(a.read(read)), { code: 'ESTALE' });
  await scene.run(a.put('d/g', 'again'));
  for (const { ino, handle } of [written, read]) await scene.run(a.vfs.release(ino, handle));
  await scene.run(a.put('d/new', 'new'));
  assert.ok((await scene.run(a.ino('d/new'))) >= 2 ** 50);
  assert.deepEqual(await scene.run(a.tree()), { ...START, 'd/g': 'again', 'd/new': 'new' });
  assert.deepEqual([a.vfs.stats().dirtyBytes, a.vfs.stats().handles], [0, 0]);
});

describe('a replay while the disks of the metadata are full', () => {
  it('is not refused, although a new change is', async () => {
    const scene = await Scene.begin();
    await scene.cutOff(put('d/new', 'answered'));
    await scene.expire();
    scene.cluster.member(0).replica.room = -1;
    await scene.heal();
    await assert.rejects(scene.run(scene.a.put('d/later', 'refused')), { code: 'ENOSPC' });
    await scene.check({ ...START, 'd/new': 'answered' });
  });
});
