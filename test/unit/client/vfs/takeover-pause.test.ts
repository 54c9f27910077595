/** After a takeover, only the calls that need unsent data wait for it. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import { asFsError, unless } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { isDirectory, O_RDWR, O_WRONLY, RENAME_EXCHANGE } from '../../../../src/base/posix.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { WriteRecords } from '../../../../src/client/state/writes.ts';
import type { Vfs } from '../../../../src/client/vfs/vfs.ts';
import { pick } from '../../../sim/harness/pick.ts';
import { MemoryBlockService } from '../../../support/blocks/memory-block-service.ts';
import { MountScene } from '../../../support/meta/mount-scene.ts';
import { SurvivingMount } from '../../../support/mount/surviving-mount.ts';
import { bytes, ROOT, readPath, SMALL, text, USER } from '../../../support/mount/vfs-fixture.ts';

const LARGE = 'in blocks '.repeat(10);
const PAUSE_MS_MAX = 1_000;

/** A mount with the delegated directory `d`, whose puts can be stopped. */
async function begin(scene: MountScene) {
  scene.cluster.addBlockNode();
  let puts: Promise<void> | undefined;
  const blocks = new MemoryBlockService(scene.blocks.blocks, { beforePut: async () => await puts });
  const other = await scene.mount('other', { worksAhead: false, vfs: SMALL });
  const mount = await SurvivingMount.start(scene, 'host', { vfs: SMALL, blocks });
  const { vfs } = mount;
  await mount.pause(2_000);
  const mkdir = async (parent: Ino, name: string) =>
    (await vfs.mkdir(ROOT, parent, bytes(name), 0o755)).ino as Ino;
  const open = async (parent: Ino, name: string, flags = O_WRONLY, on = vfs) => {
    await on.lookup(ROOT, parent, bytes(name)).catch(unless('ENOENT'));
    const { attr, handle } = await on.create(ROOT, parent, bytes(name), 0o644, flags);
    const ino = attr.ino as Ino;
    return {
      ino,
      write: (content: string, fromPageCache = false) =>
        on.write(ROOT, ino, handle, 0, bytes(content), { fromPageCache }),
      flush: () => on.flush(ROOT, ino, handle),
      release: () => on.release(ino, handle),
    };
  };
  const save = async (parent: Ino, name: string, content: string, on = vfs): Promise<Ino> => {
    const file = await open(parent, name, O_WRONLY, on);
    await file.write(content);
    await file.flush();
    await file.release();
    return file.ino;
  };
  const d = await mkdir(ROOT_INO, 'd');
  await save(d, 'small', 'small');
  await mount.pause(1_000);
  const stopPuts = (): (() => void) => {
    const stop = deferred();
    puts = stop.promise;
    return stop.resolve;
  };
  /** What a call gives within a short pause. */
  const soon = (call: Promise<unknown>): Promise<unknown> =>
    Promise.race([
      call.catch((error: unknown) => asFsError(error).code),
      mount.pause(PAUSE_MS_MAX).then(() => 'waits'),
    ]);
  const read = (path: string, on = vfs) => readPath(on, path).then(text);
  return { mount, vfs, other, d, mkdir, open, save, stopPuts, soon, read };
}

function play(story: (stage: Awaited<ReturnType<typeof begin>>) => Promise<void>): Promise<void> {
  const scene = new MountScene();
  scene.cluster.timers.skipTurns();
  return scene.cluster.timers.resolve(begin(scene).then(story));
}

/** The attributes of each path. Listings in small pages, lookups and getattr must agree. */
async function treeOf(vfs: Vfs, directory: Ino, absent: readonly string[]): Promise<unknown[]> {
  const tree: unknown[] = [];
  const names: string[] = [];
  const handle = await vfs.opendir(ROOT, directory);
  for (let cookie = 0, isOver = false; !isOver; ) {
    const entries = await vfs.readdir(ROOT, directory, handle, cookie, 3, true);
    for (const entry of entries.filter(({ name }) => !text(name).startsWith('.'))) {
      const attr = await vfs.lookup(ROOT, directory, entry.name);
      assert.deepEqual(
        [entry.attr, await vfs.getattr(ROOT, attr.ino as Ino)].map((each) => ({ ...each })),
        [{ ...attr }, { ...attr }],
      );
      const { ino, mode, nlink, size, version, ctimeNsec } = attr;
      names.push(text(entry.name));
      tree.push({ name: text(entry.name), ino, mode, nlink, size, version, ctimeNsec });
      if (isDirectory(attr)) tree.push(await treeOf(vfs, ino as Ino, absent));
    }
    cookie = entries.at(-1)?.cookie ?? cookie;
    isOver = entries.length === 0;
  }
  await vfs.releasedir(directory, handle);
  for (const name of absent.filter((name) => !names.includes(name))) {
    await assert.rejects(vfs.lookup(ROOT, directory, bytes(name)), { code: 'ENOENT' });
  }
  return tree;
}

it('a successor reads the attributes of an idle open file only at its first use', () =>
  play(async ({ mount, vfs, other, d, open, read }) => {
    const files = [];
    for (let n = 0; n < 200; n++) files.push(await open(d, `open${n}`));
    const { ino, write, flush } = files[0]!;
    await vfs.setattr(ROOT, ino, { mode: 0o4777 });
    const { handle } = await vfs.open(USER, ino, O_WRONLY);
    await write('old');
    await flush();
    await vfs.syncfs(ROOT);
    mount.kill();
    assert.equal(await read('d/small'), 'small');
    assert.ok(mount.meta.stats().requests < 20, `${mount.meta.stats().requests} requests`);
    await vfs.write(USER, ino, handle, 0, bytes(' new'), { append: true });
    await vfs.flush(USER, ino, handle);
    assert.equal(await read('d/open0', other.vfs), 'old new');
    assert.equal((await other.vfs.getattr(ROOT, ino)).mode & 0o7777, 0o777);
  }));

describe('a successor whose block nodes are stopped', () => {
  for (const flags of [O_RDWR, O_WRONLY]) {
    it(`runs all other calls beside a written file with the flags ${flags}`, () =>
      play(async ({ mount, other, d, mkdir, open, stopPuts, soon, read }) => {
        const goOn = stopPuts();
        const file = await open(d, 'large', flags);
        await file.write(LARGE);
        mount.kill();
        assert.equal(await soon(read('d/small')), 'small');
        assert.equal(await soon(read('d/large')), LARGE);
        assert.equal(await soon(mkdir(d, 'made').then(() => 'made')), 'made');
        assert.equal(await soon(file.write('IN')), 2);
        goOn();
        await file.flush();
        assert.equal(await read('d/large', other.vfs), `IN${LARGE.slice(2)}`);
      }));
  }

  it('takes a write that does not tell its origin for pages of a map', (t) =>
    play(async ({ mount, d, mkdir, open, stopPuts, soon }) => {
      const { add } = WriteRecords.prototype;
      t.mock.method(
        WriteRecords.prototype,
        'add',
        function (this: WriteRecords, ...[write, ...rest]: Parameters<typeof add>) {
          add.call(this, { ...write, hasPages: undefined }, ...rest);
        },
      );
      stopPuts();
      await (await open(d, 'large', O_RDWR)).write(LARGE);
      mount.kill();
      assert.equal(await soon(mkdir(d, 'made')), 'waits');
    }));

  for (const isReleased of [false, true]) {
    it(`lets changes wait for the pages of a map, ${isReleased ? 'after' : 'before'} its release`, () =>
      play(async ({ mount, vfs, other, d, mkdir, open, stopPuts, soon, read }) => {
        const file = await open(d, 'mapped', O_RDWR);
        await vfs.open(ROOT, file.ino, 0);
        await file.flush();
        await mount.pause(1_000);
        const goOn = stopPuts();
        await file.write(LARGE, true);
        if (isReleased) await file.release();
        mount.kill();
        assert.equal(await soon(read('d/small')), 'small');
        const marker = mkdir(d, 'done');
        assert.equal(await soon(marker), 'waits');
        goOn();
        await marker;
        assert.equal(await read('d/mapped', other.vfs), LARGE);
      }));
  }

  it('lets a change wait for pages that have arrived during the pause', () =>
    play(async ({ mount, d, mkdir, open, stopPuts, soon }) => {
      const file = await open(d, 'mapped', O_RDWR);
      await file.flush();
      await mount.pause(1_000);
      const goOn = stopPuts();
      mount.kill();
      const calls = [file.write(LARGE, true), mkdir(d, 'done')];
      assert.equal(await soon(calls[1]!), 'waits');
      goOn();
      await Promise.all(calls);
    }));

  it('shows a closed file whose blocks are pending, and lets only its content and changes wait', () =>
    play(async ({ mount, vfs, other, d, mkdir, save, stopPuts, soon, read }) => {
      const goOn = stopPuts();
      const ino = await save(d, 'closed', LARGE);
      for (let kills = 0; kills < 2; kills++) {
        mount.kill();
        assert.equal(await soon(read('d/small')), 'small');
        assert.equal(await soon(vfs.getattr(ROOT, ino).then(({ size }) => size)), LARGE.length);
      }
      const [content, marker] = [read('d/closed'), mkdir(d, 'done')];
      assert.deepEqual([await soon(content), await soon(marker)], ['waits', 'waits']);
      goOn();
      await marker;
      assert.deepEqual([await content, await read('d/closed', other.vfs)], [LARGE, LARGE]);
    }));

  for (const hasLooked of [false, true]) {
    it(`hides no file that another mount has closed ${hasLooked ? 'after' : 'before'} its first read`, () =>
      play(async ({ mount, vfs, other, d, save, stopPuts, soon, read }) => {
        const goOn = stopPuts();
        await save(d, 'closed', LARGE);
        await save(d, 'both', 'mine');
        mount.kill(hasLooked ? 100 : 15_000);
        if (hasLooked) {
          await mount.pause(1_000);
          await treeOf(vfs, d, []);
          const { requests } = mount.meta.stats();
          await treeOf(vfs, d, []);
          assert.equal(mount.meta.stats().requests, requests);
        }
        await save(d, 'both', 'theirs', other.vfs);
        while (!mount.isServing) await mount.pause(100);
        const found = read('d/both');
        assert.equal(await soon(found), 'waits');
        goOn();
        assert.equal(await found, 'theirs');
      }));
  }

  it('shows the tree that its pending changes will make', async () => {
    const NAMES = [...'abcdefgh'];
    let pending = 0;
    for (let seed = 1; seed <= 20; seed++) {
      await play(async ({ mount, vfs, other, d, mkdir, save, stopPuts, soon }) => {
        const random = seededRandom(seed);
        const directories = [d];
        const change = (): Promise<unknown> => {
          const [at, to] = [pick(random, directories), pick(random, directories)];
          const [name, next] = [pick(random, NAMES), bytes(pick(random, NAMES))];
          const found = async () => (await vfs.lookup(ROOT, at, bytes(name))).ino as Ino;
          return pick<() => Promise<unknown>>(random, [
            () => save(at, name, name),
            () => save(at, name, ''),
            async () => directories.push(await mkdir(at, name)),
            () => vfs.symlink(ROOT, at, bytes(name), next),
            () => vfs.unlink(ROOT, at, bytes(name)),
            () => vfs.rmdir(ROOT, at, bytes(name)),
            () =>
              vfs.rename(
                ROOT,
                at,
                bytes(name),
                pick(random, [at, to]),
                next,
                pick(random, [0, RENAME_EXCHANGE]),
              ),
            async () => await vfs.link(ROOT, await found(), at, next),
            async () => await vfs.setattr(ROOT, await found(), { mode: 0o700 + random.below(64) }),
          ])().catch((error: unknown) => assert.notEqual(asFsError(error).code, 'EIO'));
        };
        for (let steps = 0; steps < 30; steps++) await change();
        await treeOf(vfs, d, []);
        await mount.pause(1_000);
        const goOn = stopPuts();
        await soon(save(d, 'closed', LARGE));
        // A change that the cluster must decide waits behind the file, and so ends the series.
        let last: Promise<unknown> = Promise.resolve();
        for (let steps = 0; steps < 30 && (await soon(last)) !== 'waits'; steps++) last = change();
        const isDecided = (await soon(last)) !== 'waits';
        mount.kill();
        const shown = await soon(treeOf(vfs, d, NAMES));
        assert.ok(Array.isArray(shown), `seed ${seed}: ${String(shown)}`);
        if (isDecided) pending += mount.meta.stats().changesPending;
        goOn();
        await last;
        await vfs.syncfs(ROOT);
        if (isDecided) assert.deepEqual(shown, await treeOf(other.vfs, d, NAMES), `seed ${seed}`);
        // The leader knows of all that the successor has cached.
        await other.vfs.setattr(ROOT, (await vfs.lookup(ROOT, d, bytes('closed'))).ino as Ino, {
          mode: 0o600,
        });
        for (const directory of directories) {
          await save(directory, 'late', '', other.vfs).catch(() => undefined);
        }
        assert.deepEqual(await treeOf(vfs, d, NAMES), await treeOf(other.vfs, d, NAMES), `seed ${seed}`);
      });
    }
    assert.ok(pending > 200, `${pending} changes`);
  });
});
