/**
 * Short runs with one possible outcome. A kill after any record, send or reply must not change it.
 */

import { asFsError, FsError, unless } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { O_RDWR, O_WRONLY, RENAME_EXCHANGE } from '../../../src/base/posix.ts';
import type { VfsOptions } from '../../../src/client/vfs/options.ts';
import { LOCK_END_MAX } from '../../../src/core/namespace/locks/ranges.ts';
import { Command } from '../../../src/gen/ringfs/v1/namespace.ts';
import { Quotas } from '../../../src/library/quotas.ts';
import { MemoryBlockService } from '../../support/blocks/memory-block-service.ts';
import { MountScene, type SceneMount } from '../../support/meta/mount-scene.ts';
import { SurvivingMount } from '../../support/mount/surviving-mount.ts';
import { bytes, ROOT, readAll, readPath, SMALL, text } from '../../support/mount/vfs-fixture.ts';
import { POISON } from './loner.ts';

export class Stage {
  /** What the programs have seen. */
  readonly seen: string[] = [];
  readonly scene = new MountScene();
  mount!: SurvivingMount;
  other!: SceneMount;
  /** Delegated to `mount` at the start. */
  directory!: Ino;
  /** Kills happen only while it is true. */
  isMortal = true;

  async begin(vfs: Partial<VfsOptions> = SMALL): Promise<void> {
    const { scene } = this;
    // With it, close(2) does not wait for the blocks.
    scene.cluster.addBlockNode();
    const blocks = new MemoryBlockService(scene.blocks.blocks, {
      beforePut: async (data) => {
        await this.mount.pause(3);
        if (text(data) === POISON) throw new FsError('EPERM');
      },
    });
    this.other = await scene.mount('other', { worksAhead: false, vfs });
    this.mount = await SurvivingMount.start(scene, 'host', { vfs, blocks, timeoutMs: 120_000 });
    await this.mount.pause(2_000);
    this.directory = (await this.mount.vfs.mkdir(ROOT, ROOT_INO, bytes('d'), 0o755)).ino as Ino;
    for (const name of ['log', 'old']) await this.put(name, name);
    await this.mount.pause(1_000);
  }

  /** Opens or creates a file of the directory. */
  async open(name: string, vfs = this.mount.vfs, flags = O_WRONLY) {
    const found = await vfs.lookup(ROOT, this.directory, bytes(name)).catch(unless('ENOENT'));
    const { attr, handle } = found
      ? { attr: found, ...(await vfs.open(ROOT, found.ino as Ino, flags)) }
      : await vfs.create(ROOT, this.directory, bytes(name), 0o644, flags);
    const ino = attr.ino as Ino;
    const owner = BigInt(handle);
    return {
      ino,
      write: (at: number, content: string) => vfs.write(ROOT, ino, handle, at, bytes(content)),
      append: (content: string) => vfs.write(ROOT, ino, handle, 0, bytes(content), { append: true }),
      page: (at: number, content: string) =>
        vfs.write(ROOT, ino, handle, at, bytes(content), { fromPageCache: true }),
      read: async () => text(await readAll(vfs, ino, handle)),
      truncate: (size: number) => vfs.setattr(ROOT, ino, { size }, handle),
      flush: () => vfs.flush(ROOT, ino, handle),
      fsync: () => vfs.fsync(ROOT, ino, handle, false),
      lock: (type: 'write' | 'unlock', wait = false, flock = false) =>
        vfs.setlk(ROOT, ino, handle, { owner, flock, type, first: 0n, last: LOCK_END_MAX, pid: 1 }, wait),
      close: () => vfs.flush(ROOT, ino, handle, owner).finally(() => vfs.release(ino, handle)),
    };
  }

  async put(name: string, content: string, vfs = this.mount.vfs): Promise<void> {
    const file = await this.open(name, vfs);
    await file.write(0, content);
    await file.close();
  }

  rename(from: string, to: string, flags = 0): Promise<void> {
    return this.mount.vfs.rename(ROOT, this.directory, bytes(from), this.directory, bytes(to), flags);
  }

  async see(call: Promise<unknown>): Promise<void> {
    this.seen.push(
      await call.then(
        (result) => (typeof result === 'string' ? result : 'ok'),
        (error: unknown) => asFsError(error).code,
      ),
    );
  }

  /** The mount is cut off during `work`, and for `ms` after it. It is killed only afterwards. */
  async away(ms: number, work: () => Promise<void>): Promise<void> {
    this.mount.isolate();
    await work();
    await this.mount.pause(ms);
    if (ms > 0) await this.scene.cluster.evictSilent(ms / 2);
    this.scene.cluster.network.heal();
    this.isMortal = true;
    await this.mount.pause(5_000);
  }

  /** The files as the other mount finds them. */
  async files(spareCopies: readonly string[] = []): Promise<Record<string, string>> {
    const files: Record<string, string> = {};
    for await (const { name } of this.other.files.list('/d')) {
      let key = name.replace(/ \(conflict.*\)/, '~');
      const content = text(await readPath(this.other.vfs, `d/${name}`));
      if (key !== name && spareCopies.includes(content)) continue;
      while (key in files) key += '~';
      files[key] = content;
    }
    return files;
  }
}

export interface Story {
  readonly vfs?: Partial<VfsOptions>;
  /** Only each so many events get a kill. */
  readonly stride?: number;
  play(stage: Stage): Promise<void>;
  readonly seen: readonly string[];
  /** Beside `log` and `old`, if those are unchanged. */
  readonly files: Readonly<Record<string, string>>;
  /** The contents of conflict copies that a kill may leave unfinished, beside the whole ones. */
  readonly spareCopies?: readonly string[];
}

const LARGE = 'large content '.repeat(10);

const reintegration = (awayMs: number): Story => ({
  async play(s) {
    s.isMortal = false;
    const [made, log, old] = [await s.open('made'), await s.open('log'), await s.open('old')];
    await s.away(awayMs, async () => {
      await made.write(0, LARGE);
      await log.append(' mine');
      await old.write(1, 'X');
      for (const file of [made, log, old]) await file.flush();
      await s.rename('made', 'moved');
      await s.put('old', 'theirs', s.other.vfs);
      const theirs = await s.open('log', s.other.vfs);
      await theirs.append(' theirs');
      await theirs.close();
    });
    await made.append('!');
    await made.close();
    await s.see(old.fsync());
    await s.see(old.read());
  },
  seen: ['EIO', 'oXd'],
  files: { log: 'log theirs mine', moved: `${LARGE}!`, old: 'theirs', 'old~': 'oXd' },
});

export const STORIES = {
  'saves and appends': {
    async play(s) {
      const log = await s.open('log');
      await log.append(' 1');
      await s.put('draft', LARGE);
      await s.rename('draft', 'old', RENAME_EXCHANGE);
      await log.append(' 2');
      await log.fsync();
      await s.put('theirs', 'x', s.other.vfs);
      await log.append(LARGE.toUpperCase());
      await log.truncate(9);
      await s.rename('theirs', 'taken');
      await log.append(' 3');
      await log.close();
    },
    seen: [],
    files: { draft: 'old', old: LARGE, log: 'log 1 2LA 3', taken: 'x' },
  },
  'writes whose newest bytes are committed first': {
    async play(s) {
      const file = await s.open('old');
      const mtime = async () => {
        const { mtimeSec, mtimeNsec } = await s.mount.vfs.getattr(ROOT, file.ino);
        return `${mtimeSec} ${mtimeNsec}`;
      };
      await file.write(320, 'end');
      await s.mount.pause(10);
      await file.write(0, '.'.repeat(320));
      const written = await mtime();
      await s.mount.pause(300);
      await file.close();
      s.seen.push((await mtime()) === written ? 'the same mtime' : 'another mtime');
    },
    seen: ['the same mtime'],
    files: { old: `${'.'.repeat(320)}end` },
  },
  'a lock under a delegation': {
    async play(s) {
      const mine = await s.open('log');
      await mine.lock('write');
      await mine.append(' mine');
      const theirs = await s.open('log', s.other.vfs);
      await s.see(theirs.lock('write'));
      await mine.close();
      await s.see(theirs.lock('write'));
      await s.see(theirs.read());
    },
    seen: ['EAGAIN', 'ok', 'log mine'],
    files: { log: 'log mine' },
  },
  'a wait for a lock': {
    async play(s) {
      const [mine, theirs] = [await s.open('log'), await s.open('log', s.other.vfs)];
      await theirs.lock('write', false, true);
      const waiting = s.see(mine.lock('write', true, true));
      await s.mount.pause(50);
      await s.see(theirs.read());
      await theirs.lock('unlock', false, true);
      await waiting;
      await s.see(theirs.lock('write', false, true));
      await mine.close();
      await s.see(theirs.lock('write', true, true));
    },
    seen: ['log', 'ok', 'EAGAIN', 'ok'],
    files: {},
  },
  'a lost lock': {
    async play(s) {
      s.isMortal = false;
      const [mine, journal] = [await s.open('log'), await s.open('old')];
      await mine.lock('write');
      await s.mount.pause(2_000);
      await s.away(0, async () => {
        await (await s.open('log', s.other.vfs)).lock('write', true);
        await mine.write(0, 'late');
        await journal.write(0, 'late');
      });
      await s.see(mine.write(0, 'later'));
      await s.see(journal.fsync());
      await s.see(s.rename('old', 'new'));
    },
    seen: ['EIO', 'EIO', 'EIO'],
    files: { 'log~': 'late', 'old~': 'late' },
    spareCopies: ['', 'log', 'old'],
  },
  'a failed write-back': {
    async play(s) {
      const file = await s.open('old');
      await file.write(64, POISON);
      await s.mount.pause(1_500);
      await s.see(file.fsync());
      await s.see(s.mount.vfs.syncfs(ROOT));
    },
    seen: ['EPERM', 'EIO'],
    files: {},
  },
  'an unlinked file': {
    async play(s) {
      const file = await s.open('scratch');
      await file.write(0, 'stored');
      await file.fsync();
      await s.mount.vfs.unlink(ROOT, s.directory, bytes('scratch'));
      await file.append(' and not');
      await s.mount.pause(20_000);
      await s.see(file.read());
    },
    seen: ['stored and not'],
    files: {},
  },
  'a map beyond a quota': {
    async play(s) {
      await new Quotas(s.other.meta).set({ path: '/d' }, { bytes: 8 });
      const file = await s.open('old', s.mount.vfs, O_RDWR);
      await s.see(file.page(3, ' and lost'));
      await s.see(file.flush());
      await s.see(file.page(3, ' and taken'));
      await s.mount.pause(1_500);
    },
    seen: ['EDQUOT', 'EDQUOT', 'ok'],
    files: { old: 'old and taken' },
  },
  'a recovery': {
    async play(s) {
      s.isMortal = false;
      const [file, directory] = [await s.open('log'), await s.mount.vfs.opendir(ROOT, s.directory)];
      await s.mount.pause(20_000);
      await s.away(0, async () => {
        await s.mount.pause(40_000);
        await file.write(0, 'late');
        const body = { $case: 'beginEpoch', value: { id: 'e1', nextIno: 2 ** 50 } } as const;
        await s.scene.cluster.member(0).replica.propose(Command.encode({ body }).finish());
      });
      await s.see(file.read());
      await s.see((await s.open('log')).read());
      await s.see(file.close());
      await s.mount.vfs.releasedir(s.directory, directory);
    },
    seen: ['ESTALE', 'log', 'ESTALE'],
    files: {},
  },
  'a listing': {
    async play(s) {
      const { vfs } = s.mount;
      const handle = await vfs.opendir(ROOT, s.directory);
      for (let cookie = 2; ; ) {
        const [entry] = await vfs.readdir(ROOT, s.directory, handle, cookie, 1, false);
        if (entry === undefined) break;
        s.seen.push(text(entry.name));
        cookie = entry.cookie;
      }
      await s.see(vfs.fsyncdir(ROOT, s.directory, handle));
      await vfs.releasedir(s.directory, handle);
    },
    seen: ['log', 'old', 'ok'],
    files: {},
  },
  'a reintegration': reintegration(0),
  'a reintegration in a new session': reintegration(10_000),
  'writers whose log cannot grow': {
    vfs: { blockSizeBytes: 4_096, inlineBytesMax: 24 },
    stride: 7,
    async play(s) {
      s.mount.memory.isFull = true;
      const write = async (name: string) => {
        const file = await s.open(name);
        for (let i = 0; i < 12; i++) await file.append(name.repeat(1_500));
        await file.close();
      };
      await Promise.all(['a', 'b', 'c'].map(write));
    },
    seen: [],
    files: { a: 'a'.repeat(18_000), b: 'b'.repeat(18_000), c: 'c'.repeat(18_000) },
  },
} satisfies Record<string, Story>;
