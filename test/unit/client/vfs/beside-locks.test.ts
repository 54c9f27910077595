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

async function toucher({ vfs, files }: SceneMount): Promise<() => Promise<unknown>> {
  const ino = (await files.stat('/d/lock')).ino as Ino;
  return () => vfs.setattr(by(HOLDER), ino, { mtime: 'now' });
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
      for (const hasSuccessor of [true, false]) {
        it(`${name} ${isWaiting ? 'in' : 'after'} the outage ${hasSuccessor ? 'fails after a' : 'works without a'} takeover`, () =>
          MountScene.run(async (scene) => {
            const s = await setUp(scene);
            const outage = s.outage(hasSuccessor ? takeLock : undefined);
            await (isWaiting ? s.first.pause(20_000) : outage);
            assert.equal(await errnoOf(call(s)), hasSuccessor ? 'EIO' : undefined);
            await outage;
            const copies = name === 'write' && { 'log copy': 'wed!' };
            if (hasSuccessor) assert.deepEqual(await s.contents(), { ...START, ...copies });
            else assert.notDeepEqual(await s.contents(), START);
          }));
      }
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

    it(`that is unflushed is ${takeOver ? 'kept as a copy' : 'stored'}, if another mount has ${how} the locked file`, () =>
      MountScene.run(async (scene) => {
        const { first, log, outage, contents } = await setUp(scene);
        const ended = outage(takeOver);
        await first.pause(20_000);
        await log.write('we');
        await ended;
        assert.deepEqual(
          [await errnoOf(log.fsync()), await contents()],
          takeOver ? ['EIO', { ...START, 'log copy': 'wed!' }] : [undefined, { ...START, log: 'wed!' }],
        );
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

  for (const when of ['before', 'after'] as const) {
    for (const how of ['written', 'removed'] as const) {
      it(`works if its own mount has ${how} the locked file ${when} the outage`, () =>
        MountScene.run(async (scene) => {
          const s = await setUp(scene);
          if (when === 'before') await TAKEOVERS[how](s.first);
          const ended = s.outage();
          await s.first.put(s.directory, 'journal', 1, by(HOLDER));
          await ended;
          if (when === 'after') await TAKEOVERS[how](s.first);
          await CALLS['write']!(s);
          assert.deepEqual(await s.contents(), { ...START, log: 'wed!', journal: '\x01' });
        }));
    }
  }

  for (const how of ['held', 'released'] as const) {
    it(`that is unflushed is stored if its mount touches the file of the ${how} lock in the outage`, () =>
      MountScene.run(async (scene) => {
        const { first, lock, log, outage, contents } = await setUp(scene);
        const touch = await toucher(first);
        const write = () => log.write('x'.repeat(64 * KIB));
        const upload = gate();
        if (how === 'released') {
          scene.blocks.hooks.beforePut = upload.wait;
          await write().then(lock.unlock);
        }
        const ended = outage();
        await first.pause(20_000);
        if (how === 'held') await write();
        await Promise.all([touch(), ended]);
        upload.open();
        await log.fsync();
        assert.equal((await contents())['log']?.length, 64 * KIB);
      }));
  }

  it('works while a touch of the locked file by its own mount waits for a silent one', () =>
    MountScene.run(async (scene) => {
      const s = await setUp(scene);
      const touch = await toucher(s.first);
      await s.outage();
      await s.other.files.stat('/d/lock');
      s.other.isolate();
      await Promise.all([touch(), s.first.pause(100).then(() => CALLS['write']!(s))]);
    }));

  it('that is unflushed is stored if its process has released and removed the locked file', () =>
    MountScene.run(async (scene) => {
      const { first, lock, log, outage, contents } = await setUp(scene);
      const upload = gate();
      scene.blocks.hooks.beforePut = upload.wait;
      await log.write('x'.repeat(64 * KIB));
      await lock.unlock();
      await lock.close();
      await TAKEOVERS.removed(first);
      await outage();
      upload.open();
      await log.fsync();
      assert.equal((await contents())['log']?.length, 64 * KIB);
    }));

  it('fails from the moment of a later takeover, on any mount', async () => {
    for (const successor of ['first', 'other'] as const) {
      await MountScene.run(async (scene) => {
        const s = await setUp(scene);
        await s.outage();
        await CALLS['write']!(s);
        await takeLock(s[successor]);
        assert.equal(await errnoOf(CALLS['write']!(s)), 'EIO');
      });
    }
  });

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
