/** A process has locked `/d/lock`, and changes other files of `/d` while its mount is cut off. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import type { Ino } from '../../../../src/base/ids.ts';
import { KIB, SESSION_TTL_MS } from '../../../../src/base/limits.ts';
import { O_RDWR, RENAME_EXCHANGE } from '../../../../src/base/posix.ts';
import { MountScene, type SceneMount } from '../../../support/meta/mount-scene.ts';
import { openFile } from '../../../support/meta/scene-file.ts';
import { bytes, errnoOf, gate, ROOT, readPath, text } from '../../../support/mount/vfs-fixture.ts';

const [HOLDER, CHILD, STRANGER] = [10, 11, 12];
const by = (pid: number) => ({ caller: { ...ROOT.caller, pid } });
const lineageOf = (thread: number) => (thread === CHILD ? [CHILD, HOLDER] : [thread]);

async function setUp(scene: MountScene) {
  const first = await scene.mount('first', { timeoutMs: 300_000, lineageOf });
  const other = await scene.mount('other', { timeoutMs: 300_000 });
  await first.files.mkdir('/d');
  const directory = await first.busyIn('/d');
  await first.put(directory, 'lock', 0);
  await first.put(directory, 'log', 4);
  const closed = await first.put(directory, 'closed', 4);
  const [lock, log] = [await openFile(first, '/d/lock', HOLDER), await openFile(first, '/d/log', HOLDER)];
  await log.write('old!');
  await log.fsync();
  await lock.lock();
  await first.pause(2_000);
  /** The session ends, `meanwhile` runs, and the mount comes back. */
  const outage = async (meanwhile?: (mount: SceneMount) => Promise<unknown>) => {
    first.isolate();
    await first.pause(SESSION_TTL_MS + 10_000);
    await scene.cluster.evict(first.meta);
    await meanwhile?.(other);
    scene.cluster.network.heal();
    await first.pause(10_000);
  };
  const contents = async () => {
    const found: Record<string, string> = {};
    for await (const { name } of other.files.list('/d')) {
      if (name !== 'lock') {
        found[name.replace(/ \(conflict.*/, ' copy')] = text(await readPath(other.vfs, `d/${name}`));
      }
    }
    return found;
  };
  return { first, other, directory, closed, lock, log, outage, contents, vfs: first.vfs };
}

const START = { log: 'old!', closed: '\x01'.repeat(4) };

type Scene = Awaited<ReturnType<typeof setUp>>;
type Call = (s: Scene) => Promise<unknown>;

const CALLS: Record<string, Call> = {
  write: ({ log }) => log.write('we').then(() => log.fsync()),
  ftruncate: ({ log }) => log.truncate(),
  punch: ({ log }) => log.punch(),
  copy: ({ log }) => log.copy(),
  truncate: ({ vfs, closed }) => vfs.setattr(by(HOLDER), closed, { size: 0 }),
  create: ({ vfs, directory }) => vfs.create(by(HOLDER), directory, bytes('new'), 0o644, O_RDWR),
  unlink: ({ vfs, directory }) => vfs.unlink(by(HOLDER), directory, bytes('log')),
  'rename by a child': ({ vfs, directory }) =>
    vfs.rename(by(CHILD), directory, bytes('closed'), directory, bytes('log'), 0),
};

const rename = ({ vfs, directory }: Scene, from: string, to: string, flags = 0) =>
  vfs.rename(by(HOLDER), directory, bytes(from), directory, bytes(to), flags);

/** Changes of names, and what they leave after a takeover. */
const NAME_CHANGES: Record<string, [Call, Record<string, string>]> = {
  unlink: [CALLS['unlink']!, START],
  rename: [(s) => rename(s, 'log', 'log.1'), START],
  'rename onto a file': [CALLS['rename by a child']!, START],
  exchange: [(s) => rename(s, 'log', 'closed', RENAME_EXCHANGE), START],
  link: [
    ({ vfs, directory, closed }) => vfs.link(by(HOLDER), closed, directory, bytes('new')),
    { ...START, 'new copy': START.closed },
  ],
  'atomic save': [
    (s) => s.first.put(s.directory, 'next', 1, by(HOLDER)).then(() => rename(s, 'next', 'log')),
    { ...START, 'log copy': '\x01' },
  ],
};

const takeLock = async (mount: SceneMount) => (await openFile(mount, '/d/lock', STRANGER)).lock();

/** As flock(1) does with an empty file. */
async function borrowLock(mount: SceneMount) {
  const file = await openFile(mount, '/d/lock', STRANGER);
  await file.lock();
  await file.close();
}

async function syncDirectory({ vfs, directory }: Scene) {
  return vfs.fsyncdir(by(HOLDER), directory, await vfs.opendir(by(HOLDER), directory));
}

const TAKEOVERS = {
  locked: takeLock,
  written: async (mount: SceneMount) => (await openFile(mount, '/d/lock')).truncate(),
  removed: async ({ vfs, files }: SceneMount) =>
    vfs.unlink(ROOT, (await files.stat('/d')).ino as Ino, bytes('lock')),
};

describe('a change beside a lost lock', () => {
  for (const [name, call] of Object.entries(CALLS)) {
    for (const isWaiting of [true, false]) {
      it(`${name} ${isWaiting ? 'in' : 'after'} the outage fails, also if the successor has left no trace`, () =>
        MountScene.run(async (scene) => {
          const s = await setUp(scene);
          const outage = s.outage(borrowLock);
          await (isWaiting ? s.first.pause(20_000) : outage);
          assert.equal(await errnoOf(call(s)), 'EIO');
          await outage;
          const copies = name === 'write' && isWaiting && { 'log copy': 'wed!' };
          assert.deepEqual(await s.contents(), { ...START, ...copies });
        }));
    }
  }

  for (const [how, takeOver] of [...Object.entries(TAKEOVERS), ['not used', undefined] as const]) {
    it(`that was answered is kept, if another mount has ${how} the locked file`, () =>
      MountScene.run(async (scene) => {
        const { first, directory, log, outage, contents } = await setUp(scene);
        const ended = outage(takeOver);
        await first.put(directory, 'journal', 1, by(HOLDER));
        await log.write('we');
        await log.flush();
        await ended;
        const suffix = takeOver === undefined ? '' : ' copy';
        assert.deepEqual(await contents(), {
          ...START,
          [`log${suffix}`]: 'wed!',
          [`journal${suffix}`]: '\x01',
        });
      }));

    it(`that was answered in a shared directory is kept, if another mount has ${how} the locked file`, () =>
      MountScene.run(async (scene) => {
        const { first, other, directory, outage, contents } = await setUp(scene);
        await other.put(directory, 'closed.2', 0);
        await first.put(directory, 'journal', 0, by(HOLDER));
        const journal = await openFile(first, '/d/journal', HOLDER);
        const { changesAhead } = first.meta.stats();
        const ended = outage(takeOver);
        await journal.write('new');
        await journal.flush();
        assert.equal(first.meta.stats().changesAhead, changesAhead + 1);
        assert.equal(first.meta.answersAhead(await first.meta.getattr(directory)), false);
        await ended;
        const journals = takeOver === undefined ? { journal: 'new' } : { journal: '', 'journal copy': 'new' };
        assert.deepEqual(await contents(), { ...START, 'closed.2': '', ...journals });
      }));
  }

  for (const [name, [change, left]] of Object.entries(NAME_CHANGES)) {
    for (const [how, takeOver] of [...Object.entries(TAKEOVERS), ['not used', undefined] as const]) {
      it(`an answered ${name} ${takeOver ? 'is a conflict' : 'takes effect'}, if another mount has ${how} the locked file`, () =>
        MountScene.run(async (scene) => {
          const s = await setUp(scene);
          const ended = s.outage(takeOver);
          await change(s);
          const synced = errnoOf(syncDirectory(s));
          await ended;
          assert.equal(await synced, takeOver && 'EIO');
          const found = await s.contents();
          if (takeOver) return assert.deepEqual(found, left);
          assert.notDeepEqual(found, START);
          assert.doesNotMatch(Object.keys(found).join(), /copy|next/);
        }));
    }
  }

  it('an answered unlink is a conflict if the successor has rolled the journal back and removed it', () =>
    MountScene.run(async (scene) => {
      const s = await setUp(scene);
      const ended = s.outage((other) =>
        takeLock(other).then(() => other.vfs.unlink(ROOT, s.directory, bytes('log'))),
      );
      await CALLS['unlink']!(s);
      const synced = errnoOf(syncDirectory(s));
      await ended;
      assert.equal(await synced, 'EIO');
    }));

  it('a temporary file of the outage leaves nothing after a takeover', () =>
    MountScene.run(async (scene) => {
      const { first, vfs, directory, outage, contents } = await setUp(scene);
      const ended = outage(takeLock);
      await first.put(directory, 'journal', 1, by(HOLDER));
      await vfs.unlink(by(HOLDER), directory, bytes('journal'));
      await ended;
      assert.deepEqual(await contents(), START);
    }));

  for (const how of ['written', 'removed'] as const) {
    it(`that was answered takes effect if its own mount has ${how} the locked file`, () =>
      MountScene.run(async (scene) => {
        const s = await setUp(scene);
        await TAKEOVERS[how](s.first);
        const ended = s.outage();
        await s.first.put(s.directory, 'journal', 1, by(HOLDER));
        await ended;
        assert.deepEqual(await s.contents(), { ...START, journal: '\x01' });
      }));
  }

  for (const how of ['held', 'released'] as const) {
    it(`that is unflushed becomes a conflict copy, under a ${how} lock`, () =>
      MountScene.run(async (scene) => {
        const { first, lock, log, outage, contents } = await setUp(scene);
        const content = 'x'.repeat(64 * KIB);
        const upload = gate();
        scene.blocks.hooks.beforePut = upload.wait;
        await log.write(content);
        if (how === 'released') await lock.unlock();
        await outage(borrowLock);
        upload.open();
        assert.equal(await errnoOf(log.fsync()), 'EIO');
        await first.pause(1_000);
        assert.deepEqual(await contents(), { ...START, 'log copy': content });
      }));
  }

  it('fails for a shell whose child has taken a flock on its descriptor', () =>
    MountScene.run(async (scene) => {
      const { first, vfs, closed, lock, outage } = await setUp(scene);
      await lock.close();
      const ino = (await first.files.stat('/d/lock')).ino as Ino;
      const { handle } = await vfs.open(by(HOLDER), ino, O_RDWR);
      const request = { owner: 1n, flock: true, type: 'write', first: 0n, last: 0n, pid: CHILD } as const;
      await vfs.setlk(by(CHILD), ino, handle, request, true);
      await first.pause(2_000);
      await outage(borrowLock);
      assert.equal(await errnoOf(vfs.setattr(by(HOLDER), closed, { size: 0 })), 'EIO');
    }));

  it('works again once the process has the lock again', () =>
    MountScene.run(async (scene) => {
      const s = await setUp(scene);
      await s.outage(borrowLock);
      await (await openFile(s.first, '/d/lock', HOLDER)).lock();
      await CALLS['write']!(s);
      assert.deepEqual(await s.contents(), { ...START, log: 'wed!' });
    }));

  it('works for appends, other processes and other directories, and after close(2)', () =>
    MountScene.run(async (scene) => {
      const { first, directory, lock, log, outage, contents } = await setUp(scene);
      await first.files.mkdir('/e');
      await outage(takeLock);
      assert.equal(await errnoOf(log.truncate()), 'EIO');
      await log.write('+', { append: true });
      await log.fsync();
      await first.put(directory, 'stranger', 1, by(STRANGER));
      await first.put(await first.busyIn('/e'), 'elsewhere', 1, by(HOLDER));
      await lock.close();
      await log.write('we');
      await log.fsync();
      assert.deepEqual(await contents(), { ...START, log: 'wed!+', stranger: '\x01' });
    }));
});

describe('data beside a lock', () => {
  it('is stored before close(2) releases the lock', () =>
    MountScene.run(async (scene) => {
      const { lock, log, contents } = await setUp(scene);
      await log.write('we');
      await lock.close();
      assert.equal((await contents())['log'], 'wed!');
    }));

  it('holds up an unlock only after its flush has begun', () =>
    MountScene.run(async (scene) => {
      const { vfs, lock, log } = await setUp(scene);
      scene.blocks.hooks.beforePut = () => Promise.reject(new FsError('ETIMEDOUT'));
      await log.write('x'.repeat(64 * KIB));
      await lock.unlock();
      await lock.lock();
      await log.write('we');
      assert.deepEqual(
        [await errnoOf(log.fsync()), await errnoOf(lock.unlock())],
        ['ETIMEDOUT', 'ETIMEDOUT'],
      );
      scene.blocks.hooks.beforePut = async () => undefined;
      await lock.unlock();
      assert.equal(vfs.stats().dirtyBytes, 0);
    }));
});
