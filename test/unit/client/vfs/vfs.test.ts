import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_APPEND, O_RDONLY, O_RDWR, O_WRONLY } from '../../../../src/base/posix.ts';
import {
  VFS_LOOKUP_HOLD_MS,
  VFS_STREAM_LOOKS_MAX,
  VFS_WRITE_BACK_DELAY_MS,
} from '../../../../src/client/vfs/limits.ts';
import {
  bytes,
  Cluster,
  createFile,
  errnoOf,
  gate,
  ROOT,
  readAll,
  readPath,
  SMALL,
  settle,
  text,
  USER,
} from '../../../support/mount/vfs-fixture.ts';

const KIB = 1024;

describe('small files', () => {
  it('travel inside their commit: create, write and close need two commits and no block', async () => {
    const cluster = new Cluster();
    const { vfs, meta, blocks } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'f', O_WRONLY);
    await vfs.write(ROOT, ino, handle, 0, bytes('hello'));
    await vfs.flush(ROOT, ino, handle);
    await vfs.release(ino, handle);
    assert.deepEqual(
      meta.commits.map((ops) => ops.map((op) => op.body?.$case)),
      [['makeNode'], ['writeExtents']],
    );
    assert.equal(blocks.puts.length, 0);
    assert.equal(text(await readPath(cluster.mount().vfs, 'f')), 'hello');
  });

  it('stay one inline extent when written in pieces', async () => {
    const cluster = new Cluster();
    const { vfs, meta } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'f');
    for (let i = 0; i < 20; i++) {
      await vfs.write(ROOT, ino, handle, i * 3, bytes('abc'));
      await vfs.fsync(ROOT, ino, handle, false);
    }
    const { chunks } = await meta.getChunks(ino, 0, 1);
    assert.equal(chunks[0]!.extents.length, 1);
  });
});

describe('flush', () => {
  it('makes no round trip when no data is dirty', async () => {
    const { vfs, meta } = new Cluster().mount();
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, bytes('x'));
    await vfs.fsync(ROOT, ino, handle, false);
    const before = meta.commits.length;
    await vfs.flush(ROOT, ino, handle);
    await vfs.fsync(ROOT, ino, handle, false);
    assert.equal(meta.commits.length, before);
  });

  it('packs scattered writes into one block and one commit', async () => {
    const cluster = new Cluster();
    const { vfs, meta, blocks } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'f');
    const page = new Uint8Array(4 * KIB).fill(7);
    for (let i = 0; i < 100; i++) await vfs.write(ROOT, ino, handle, i * 40 * KIB, page);
    const before = meta.commits.length;
    await vfs.fsync(ROOT, ino, handle, false);
    assert.equal(blocks.puts.length, 1);
    assert.equal(meta.commits.length, before + 1);
    const content = await readPath(cluster.mount().vfs, 'f');
    assert.equal(content.length, 99 * 40 * KIB + 4 * KIB);
    content.forEach((byte, i) => {
      if (byte !== (i % (40 * KIB) < 4 * KIB ? 7 : 0)) assert.fail(`byte ${i} is ${byte}`);
    });
  });

  it('starts to store a block as soon as it is full, with a limit on concurrent blocks', async () => {
    const { vfs, blocks } = new Cluster().mount({ ...SMALL, dirtyBytesMax: 1 << 20 });
    const { wait, open } = gate();
    blocks.hooks.beforePut = wait;
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(64 * 10).fill(1));
    await settle();
    assert.equal(blocks.putsInFlight, 2);
    open();
    await vfs.fsync(ROOT, ino, handle, false);
    assert.equal(blocks.putsInFlightMax, 2);
    assert.equal(blocks.puts.length, 10);
  });

  it('does not delay readers', async () => {
    const { vfs, blocks } = new Cluster().mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(100).fill(1));
    await vfs.fsync(ROOT, ino, handle, false);
    const { wait, open } = gate();
    blocks.hooks.beforePut = wait;
    await vfs.write(ROOT, ino, handle, 50, new Uint8Array(100).fill(2));
    const flushed = vfs.fsync(ROOT, ino, handle, false);
    await settle();
    const got = await readAll(vfs, ino, handle);
    assert.deepEqual(got, new Uint8Array([...Array(50).fill(1), ...Array(100).fill(2)]));
    open();
    await flushed;
  });

  it('happens automatically within a second', async () => {
    const cluster = new Cluster();
    const { vfs, timers } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, bytes('soon durable'));
    timers.advance(1000);
    await settle();
    assert.equal(vfs.stats().dirtyBytes, 0);
    assert.equal(text(await readPath(cluster.mount().vfs, 'f')), 'soon durable');
  });

  it('does not cut the blocks of a streamed file by time, so that equal files have equal blocks', async () => {
    const cluster = new Cluster();
    const { vfs, timers, blocks } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'f');
    const quarter = new Uint8Array(1024 * KIB).fill(7);
    for (let i = 0; i < 5; i++) {
      await vfs.write(ROOT, ino, handle, i * quarter.length, quarter);
      timers.advance(VFS_WRITE_BACK_DELAY_MS);
      await settle();
    }
    assert.equal(blocks.puts.length, 1, 'only the full block is stored');
    timers.advance(2 * VFS_WRITE_BACK_DELAY_MS);
    await settle();
    assert.equal(vfs.stats().dirtyBytes, 0, 'the stream has ended');
    assert.equal(blocks.puts.length, 2);
  });

  it('does not wait forever for the block of a stream', async () => {
    const cluster = new Cluster();
    const { vfs, timers, blocks } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'f');
    const piece = new Uint8Array(256 * KIB).fill(7);
    for (let i = 0; i <= VFS_STREAM_LOOKS_MAX; i++) {
      assert.equal(blocks.puts.length, 0);
      await vfs.write(ROOT, ino, handle, i * piece.length, piece);
      timers.advance(VFS_WRITE_BACK_DELAY_MS);
      await settle();
    }
    assert.equal(blocks.puts.length, 1);
    assert.equal(vfs.stats().dirtyBytes, 0);
  });

  it('can be interrupted while it waits, and continues', async () => {
    const cluster = new Cluster();
    const { vfs, blocks } = cluster.mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(50).fill(3));
    const { wait, open } = gate();
    blocks.hooks.beforePut = wait;
    const stop = new AbortController();
    const flushed = errnoOf(vfs.fsync({ ...ROOT, signal: stop.signal }, ino, handle, false));
    await settle();
    stop.abort();
    assert.equal(await flushed, 'EINTR');
    open();
    await vfs.fsync(ROOT, ino, handle, false);
    assert.equal((await readPath(cluster.mount().vfs, 'f')).length, 50);
  });
});

describe('a failed flush', () => {
  it('is reported once on every handle and loses no data', async () => {
    const cluster = new Cluster();
    const { vfs, blocks, timers, logs } = cluster.mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    const second = (await vfs.open(ROOT, ino, O_RDWR)).handle;
    const data = new Uint8Array(300).map((_, i) => i);
    blocks.failNextPut(new FsError('ENOSPC'));
    await vfs.write(ROOT, ino, handle, 0, data);
    timers.advance(1000);
    await settle();
    assert.ok(logs.some((l) => l.message === 'write-back failed' && l.fields['errno'] === 'ENOSPC'));
    assert.deepEqual(await readAll(vfs, ino, handle), data, 'still there');
    assert.equal(await errnoOf(vfs.fsync(ROOT, ino, handle, false)), 'ENOSPC');
    assert.equal(await errnoOf(vfs.fsync(ROOT, ino, handle, false)), undefined);
    assert.equal(await errnoOf(vfs.write(ROOT, ino, second, 300, bytes('x'))), 'ENOSPC');
    assert.equal(await errnoOf(vfs.write(ROOT, ino, second, 300, bytes('x'))), undefined);
    await vfs.flush(ROOT, ino, second);
    const third = (await vfs.open(ROOT, ino, O_RDWR)).handle;
    assert.equal(
      await errnoOf(vfs.fsync(ROOT, ino, third, false)),
      undefined,
      'this handle was opened after the failure',
    );
    assert.equal((await readPath(cluster.mount().vfs, 'f')).length, 301);
  });

  it('is retried after the file was closed', async () => {
    const cluster = new Cluster();
    const { vfs, blocks, timers } = cluster.mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(40).fill(9));
    blocks.failNextPut(new FsError('ETIMEDOUT'));
    assert.equal(await errnoOf(vfs.flush(ROOT, ino, handle)), 'ETIMEDOUT');
    blocks.failNextPut(new FsError('ETIMEDOUT'));
    await vfs.release(ino, handle);
    assert.equal(vfs.stats().dirtyBytes, 40);
    for (let i = 0; i < 10; i++) {
      timers.advance(1000);
      await settle();
    }
    assert.equal(vfs.stats().dirtyBytes, 0);
    assert.equal(vfs.stats().openInodes, 0);
    assert.deepEqual(await readPath(cluster.mount().vfs, 'f'), new Uint8Array(40).fill(9));
  });

  it('of a closed file is given up after a limited number of attempts, with a line in the log', async () => {
    const { vfs, blocks, timers, logs } = new Cluster().mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(40).fill(9));
    blocks.hooks.beforePut = () => {
      throw new FsError('ENOSPC');
    };
    assert.equal(await errnoOf(vfs.flush(ROOT, ino, handle)), 'ENOSPC');
    await vfs.release(ino, handle);
    for (let i = 0; i < 50; i++) {
      timers.advance(31_000);
      await settle();
    }
    assert.equal(vfs.stats().dirtyBytes, 0);
    assert.equal(vfs.stats().openInodes, 0);
    assert.ok(logs.some((l) => l.level === 'error' && l.message === 'unflushed data was lost'));
  });

  it('drops the pages of the kernel when its data is given up', async () => {
    const { vfs, meta } = new Cluster().mount();
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, bytes('lost'));
    meta.failNextCommit(new FsError('EROFS'));
    assert.equal(await errnoOf(vfs.fsync(ROOT, ino, handle, false)), 'EROFS');
    assert.equal((await vfs.open(ROOT, ino, O_RDONLY)).keepCache, false);
  });

  it('does not overwrite later data at the same place by a retry', async () => {
    const cluster = new Cluster();
    const { vfs, blocks } = cluster.mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(128).fill(1));
    await settle();
    blocks.failNextPut(new FsError('ETIMEDOUT'));
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(128).fill(2));
    await settle();
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(128).fill(3));
    await errnoOf(vfs.fsync(ROOT, ino, handle, false));
    await vfs.fsync(ROOT, ino, handle, false);
    assert.deepEqual(await readPath(cluster.mount().vfs, 'f'), new Uint8Array(128).fill(3));
  });
});

describe('back pressure', () => {
  it('delays a write until flushed data has made space', async () => {
    const { vfs, blocks } = new Cluster().mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    let puts = 0;
    blocks.hooks.beforePut = async () => {
      puts++;
      await settle();
    };
    for (let i = 0; i < 40; i++) {
      await vfs.write(ROOT, ino, handle, i * 100, new Uint8Array(100).fill(i));
      assert.ok(vfs.stats().dirtyBytes <= 1024);
    }
    assert.ok(puts > 30);
    await vfs.flush(ROOT, ino, handle);
    const content = await readAll(vfs, ino, handle);
    content.forEach((byte, i) => {
      if (byte !== Math.floor(i / 100)) assert.fail(`byte ${i} is ${byte}`);
    });
  });

  it('ends with the error if no data can be flushed, and with EINTR after a signal', async () => {
    const { vfs, blocks } = new Cluster().mount(SMALL);
    const { ino, handle } = await createFile(vfs, 'f');
    blocks.hooks.beforePut = () => {
      throw new FsError('ENOSPC');
    };
    let failed: string | undefined;
    for (let i = 0; i < 20 && !failed; i++) {
      failed = await errnoOf(vfs.write(ROOT, ino, handle, i * 100, new Uint8Array(100)));
    }
    assert.equal(failed, 'ENOSPC');
    blocks.hooks.beforePut = () => new Promise<void>(() => undefined);
    const stop = new AbortController();
    const stuck = (async () => {
      for (;;) {
        const errno = await errnoOf(
          vfs.write({ ...ROOT, signal: stop.signal }, ino, handle, 5000, new Uint8Array(900)),
        );
        if (errno && errno !== 'ENOSPC') return errno;
      }
    })();
    await settle();
    stop.abort();
    assert.equal(await stuck, 'EINTR');
  });
});

describe('O_APPEND', () => {
  it('is complete and contiguous when two mounts append at the same time', async () => {
    const cluster = new Cluster();
    const mounts = [cluster.mount(SMALL), cluster.mount(SMALL)];
    await createFile(mounts[0]!.vfs, 'log');
    const expected: string[] = [];
    await Promise.all(
      mounts.map(async ({ vfs, blocks, timers }, m) => {
        blocks.hooks.beforePut = () => new Promise((resolve) => setImmediate(resolve));
        const { ino } = await vfs.lookup(ROOT, ROOT_INO, bytes('log'));
        const { handle } = await vfs.open(ROOT, ino as Ino, O_WRONLY | O_APPEND);
        for (let i = 0; i < 60; i++) {
          const line = `mount ${m} line ${i} ${'x'.repeat(i % 50)}\n`;
          expected.push(line);
          await vfs.write(ROOT, ino as Ino, handle, 0, bytes(line));
          if (i % 7 === m) await vfs.fsync(ROOT, ino as Ino, handle, false);
          if (i % 11 === 0) timers.advance(500);
        }
        await vfs.flush(ROOT, ino as Ino, handle);
        await vfs.release(ino as Ino, handle);
      }),
    );
    const lines = text(await readPath(cluster.mount().vfs, 'log')).split(/(?<=\n)/);
    assert.deepEqual(lines.slice().sort(), expected.slice().sort());
    for (const m of [0, 1]) {
      const own = lines.filter((line) => line.startsWith(`mount ${m}`));
      assert.deepEqual(
        own,
        expected.filter((line) => line.startsWith(`mount ${m}`)),
      );
    }
  });

  it('shows pending appends after the appends of other mounts', async () => {
    const cluster = new Cluster();
    const a = cluster.mount();
    const b = cluster.mount();
    const { ino, handle } = await createFile(a.vfs, 'log', O_RDWR | O_APPEND);
    await a.vfs.write(ROOT, ino, handle, 0, bytes('one '));
    await b.vfs.lookup(ROOT, ROOT_INO, bytes('log'));
    const other = await b.vfs.open(ROOT, ino, O_WRONLY | O_APPEND);
    await b.vfs.write(ROOT, ino, other.handle, 0, bytes('two '));
    await b.vfs.fsync(ROOT, ino, other.handle, false);
    assert.equal(text(await readAll(a.vfs, ino, handle)), 'two one ');
    await a.vfs.fsync(ROOT, ino, handle, false);
    assert.equal(text(await readPath(b.vfs, 'log')), 'two one ');
    assert.ok(a.invalidations.some((i) => i.ino === ino && i.data));
  });

  for (const applied of [true, false]) {
    it(`happens once when its commit gets no answer and was ${applied ? '' : 'not '}applied`, async () => {
      for (const line of ['short ', 'long enough to need a block of its own ']) {
        const cluster = new Cluster();
        const { vfs, meta } = cluster.mount(SMALL);
        const { ino, handle } = await createFile(vfs, 'log', O_RDWR | O_APPEND);
        await vfs.write(ROOT, ino, handle, 0, bytes('first '));
        await vfs.fsync(ROOT, ino, handle, false);
        await vfs.write(ROOT, ino, handle, 0, bytes(line));
        if (applied) {
          let once = true;
          cluster.meta.hooks.afterCommit = () => {
            if (!once) return;
            once = false;
            throw new FsError('ETIMEDOUT');
          };
        } else {
          meta.failNextCommit(new FsError('ETIMEDOUT'));
        }
        assert.equal(await errnoOf(vfs.fsync(ROOT, ino, handle, false)), 'ETIMEDOUT');
        await vfs.write(ROOT, ino, handle, 0, bytes('last'));
        await vfs.fsync(ROOT, ino, handle, false);
        assert.equal(text(await readAll(vfs, ino, handle)), `first ${line}last`);
        assert.equal(text(await readPath(cluster.mount().vfs, 'log')), `first ${line}last`);
      }
    });
  }

  it('never shows appended bytes twice while their commit is being answered', async () => {
    const cluster = new Cluster();
    const { vfs } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'log', O_RDWR | O_APPEND);
    await vfs.write(ROOT, ino, handle, 0, bytes('12345'));
    let seen: Promise<number> | undefined;
    cluster.meta.hooks.afterCommit = async () => {
      seen ??= vfs.getattr(ROOT, ino).then((attr) => attr.size);
      await settle();
    };
    await vfs.fsync(ROOT, ino, handle, false);
    assert.equal(await seen, 5);
    assert.equal(text(await readAll(vfs, ino, handle)), '12345');
  });
});

describe('a full chunk', () => {
  it('takes an append after a compaction, even if another mount changes the file all the time', async () => {
    const cluster = new Cluster();
    const [a, b] = [cluster.mount(SMALL), cluster.mount(SMALL)];
    const { ino, handle } = await createFile(a.vfs, 'log', O_RDWR | O_APPEND);
    const other = (await b.vfs.open(ROOT, ino, O_WRONLY | O_APPEND)).handle;
    const append = async ({ vfs }: typeof a, to: typeof handle, line: string): Promise<void> => {
      await vfs.write(ROOT, ino, to, 0, bytes(line));
      await vfs.fsync(ROOT, ino, to, false);
    };
    for (let i = 0; i < 20; i++) await append(a, handle, 'a\n');
    let [changes, changing] = [0, false];
    cluster.meta.hooks.beforeCommit = async () => {
      if (changing || changes === 10) return;
      [changes, changing] = [changes + 1, true];
      await append(b, other, 'b\n');
      changing = false;
    };
    a.meta.failNextCommit(new FsError('E2BIG'));
    await append(a, handle, 'a\n');
    delete cluster.meta.hooks.beforeCommit;
    const lines = text(await readPath(b.vfs, 'log'))
      .split('\n')
      .sort()
      .join('');
    assert.equal(lines, 'a'.repeat(21) + 'b'.repeat(changes));
    assert.ok(changes > 1, 'another mount changed the file during the compaction');
  });
});

describe('attributes', () => {
  for (const [ahead, how, commits] of [
    [false, 'in one commit with the data, if each commit is a round trip', [['writeExtents', 'setAttr']]],
    [true, 'without waiting for the data, if it is answered ahead', [['setAttr'], ['writeExtents']]],
  ] as const) {
    it(`keep an mtime that was set after writing, ${how}`, async () => {
      const cluster = new Cluster();
      const { vfs, meta } = cluster.mount(SMALL);
      meta.ahead = ahead;
      for (const size of [10, 500]) {
        const { ino, handle } = await createFile(vfs, `f${size}`);
        await vfs.write(ROOT, ino, handle, 0, new Uint8Array(size));
        const before = meta.commits.length;
        const attr = await vfs.setattr(ROOT, ino, { mtime: { sec: 1000, nsec: 123_456_789 } }, handle);
        assert.deepEqual([attr.mtimeSec, attr.mtimeNsec], [1000, 123_456_789]);
        await vfs.flush(ROOT, ino, handle);
        await vfs.release(ino, handle);
        const sent = meta.commits.slice(before).map((ops) => ops.map((op) => op.body?.$case));
        if (size === 10) assert.deepEqual(sent, commits);
        const after = await cluster.mount().vfs.getattr(ROOT, ino);
        assert.deepEqual([after.mtimeSec, after.mtimeNsec], [1000, 123_456_789]);
      }
    });
  }

  it('show size and time of writes at once, on every handle', async () => {
    const { vfs } = new Cluster().mount();
    const { ino, handle, attr } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 10, bytes('x'));
    const now = await vfs.getattr(ROOT, ino);
    assert.equal(now.size, 11);
    assert.ok(now.mtimeSec * 1e9 + now.mtimeNsec > attr.mtimeSec * 1e9 + attr.mtimeNsec);
    const found = await vfs.lookup(ROOT, ROOT_INO, bytes('f'));
    assert.equal(found.size, 11);
    const directory = await vfs.opendir(ROOT, ROOT_INO);
    const entries = await vfs.readdir(ROOT, ROOT_INO, directory, 0, 10, true);
    assert.equal(entries.at(-1)!.attr!.size, 11);
  });

  it('lose setuid and setgid after a write by an ordinary user, and after chown', async () => {
    const { vfs } = new Cluster().mount();
    const { ino } = await createFile(vfs, 'f');
    await vfs.setattr(ROOT, ino, { mode: 0o6755 });
    const root = await vfs.open(ROOT, ino, O_WRONLY);
    await vfs.write(ROOT, ino, root.handle, 0, bytes('x'));
    await vfs.flush(ROOT, ino, root.handle);
    assert.equal((await vfs.getattr(ROOT, ino)).mode & 0o7777, 0o6755);
    const user = await vfs.open(USER, ino, O_WRONLY);
    await vfs.write(ROOT, ino, user.handle, 0, bytes('x'));
    assert.equal((await vfs.getattr(ROOT, ino)).mode & 0o7777, 0o755);
    await vfs.setattr(ROOT, ino, { mode: 0o4755 });
    await vfs.flush(ROOT, ino, user.handle);
    assert.equal((await vfs.getattr(ROOT, ino)).mode & 0o7777, 0o4755, 'the mode was set after the write');
    await vfs.setattr(ROOT, ino, { uid: 5 });
    assert.equal((await vfs.getattr(ROOT, ino)).mode & 0o7777, 0o755);
  });

  it('keep the mode bits of directories after chown', async () => {
    const { vfs } = new Cluster().mount();
    const { ino } = await vfs.mkdir(ROOT, ROOT_INO, bytes('d'), 0o2755);
    const attr = await vfs.setattr(ROOT, ino as Ino, { gid: 9 });
    assert.equal(attr.mode & 0o7777, 0o2755);
  });
});

describe('names', () => {
  it('are checked', async () => {
    const { vfs } = new Cluster().mount();
    const long = new Uint8Array(256).fill(97);
    assert.equal(await errnoOf(vfs.mkdir(ROOT, ROOT_INO, long, 0o755)), 'ENAMETOOLONG');
    assert.equal(await errnoOf(vfs.lookup(ROOT, ROOT_INO, long)), 'ENAMETOOLONG');
    assert.equal(await errnoOf(vfs.lookup(ROOT, ROOT_INO, bytes('none'))), 'ENOENT');
    assert.equal(await errnoOf(vfs.unlink(ROOT, ROOT_INO, bytes('a/b'))), 'EINVAL');
    assert.equal(
      await errnoOf(vfs.symlink(ROOT, ROOT_INO, bytes('s'), new Uint8Array(4096).fill(97))),
      'ENAMETOOLONG',
    );
  });

  it('appends according to the flags of each write', async () => {
    const { vfs } = new Cluster().mount();
    const { attr, handle } = await vfs.create(ROOT, ROOT_INO, bytes('f'), 0o644, O_RDWR | O_APPEND);
    const ino = attr.ino as Ino;
    await vfs.write(ROOT, ino, handle, 0, bytes('12345'));
    await vfs.write(ROOT, ino, handle, 0, bytes('Q'), { append: false });
    await vfs.write(ROOT, ino, handle, 0, bytes('end'), { append: true });
    assert.equal(text(Buffer.concat(await vfs.read(ROOT, ino, handle, 0, 100))), 'Q2345end');
  });

  it('keeps an inode that the kernel has just looked up while another mount removes its name', async () => {
    const cluster = new Cluster();
    const [one, two] = [cluster.mount(), cluster.mount()];
    const { ino } = await createFile(one.vfs, 'lock');
    one.vfs.forget(ino, 1);
    const found = (await two.vfs.lookup(ROOT, ROOT_INO, bytes('lock'))).ino as Ino;
    await one.vfs.unlink(ROOT, ROOT_INO, bytes('lock'));
    await one.vfs.close();
    await one.meta.close();
    assert.equal(await cluster.meta.reapOrphans(), 0);
    const { handle } = await two.vfs.open(ROOT, found, O_RDWR);
    await two.vfs.setattr(ROOT, found, { mode: 0o600 });
    await two.vfs.release(found, handle);
    assert.equal(await cluster.meta.reapOrphans(), 0);
    two.timers.advance(2 * VFS_LOOKUP_HOLD_MS);
    assert.equal(await cluster.meta.reapOrphans(), 1, 'the kernel may remember the inode for a long time');
  });

  it('does not keep a removed inode that the kernel has forgotten', async () => {
    const cluster = new Cluster();
    const { vfs } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.release(ino, handle);
    await vfs.unlink(ROOT, ROOT_INO, bytes('f'));
    vfs.forget(ino, 1);
    assert.equal(await cluster.meta.reapOrphans(), 1);
  });
});

describe('write-back of mapped pages', () => {
  it('uses its own offset on an O_APPEND handle, where normal writes still append', async () => {
    const cluster = new Cluster();
    const { vfs } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'f', O_RDWR | O_APPEND);
    await vfs.write(ROOT, ino, handle, 0, bytes('0123456789'));
    await vfs.write(ROOT, ino, handle, 2, bytes('ab'), { fromPageCache: true });
    await vfs.write(ROOT, ino, handle, 0, bytes('!'));
    await vfs.flush(ROOT, ino, handle);
    assert.equal(text(await readPath(cluster.mount().vfs, 'f')), '01ab456789!');
  });

  it('is accepted even after a failure, which the next flush reports', async () => {
    const cluster = new Cluster();
    const { vfs, meta } = cluster.mount();
    const { ino, handle } = await createFile(vfs, 'f');
    const second = (await vfs.open(ROOT, ino, O_RDWR)).handle;
    await vfs.write(ROOT, ino, handle, 0, bytes('0123'));
    meta.failNextCommit(new FsError('ENOSPC'));
    assert.equal(await errnoOf(vfs.fsync(ROOT, ino, handle, false)), 'ENOSPC');
    await vfs.write(ROOT, ino, second, 4, bytes('4567'), { fromPageCache: true });
    assert.equal(await errnoOf(vfs.fsync(ROOT, ino, second, false)), 'ENOSPC');
    await vfs.fsync(ROOT, ino, second, false);
    assert.equal(text(await readPath(cluster.mount().vfs, 'f')).slice(4), '4567');
  });
});

describe('close', () => {
  it('flushes everything', async () => {
    const cluster = new Cluster();
    const { vfs } = cluster.mount(SMALL);
    for (const name of ['a', 'b', 'c']) {
      const { ino, handle } = await createFile(vfs, name);
      await vfs.write(ROOT, ino, handle, 0, new Uint8Array(70).fill(4));
    }
    await vfs.close();
    const other = cluster.mount().vfs;
    for (const name of ['a', 'b', 'c']) assert.equal((await readPath(other, name)).length, 70);
    assert.equal(await errnoOf(vfs.lookup(ROOT, ROOT_INO, bytes('a'))), 'EIO');
  });

  it('ends within its timeout and reports the lost data', async () => {
    const { vfs, blocks, timers, logs } = new Cluster().mount(SMALL);
    blocks.hooks.beforePut = () => new Promise<void>(() => undefined);
    const { ino, handle } = await createFile(vfs, 'f');
    await vfs.write(ROOT, ino, handle, 0, new Uint8Array(70));
    const closed = vfs.close();
    await settle();
    timers.advance(30_000);
    await closed;
    assert.ok(logs.some((l) => l.message === 'unflushed data was lost' && l.fields['bytes'] === 70));
  });
});

describe('statistics and log', () => {
  it('count operations and failures', async () => {
    const { vfs, logs } = new Cluster().mount();
    await errnoOf(vfs.lookup(ROOT, ROOT_INO, bytes('none')));
    await vfs.getattr(ROOT, ROOT_INO);
    const outcomes = vfs.stats().operations.map((operation) => [operation.kind, operation.outcomes]);
    assert.deepEqual(outcomes, [
      ['lookup', { ENOENT: 1 }],
      ['getattr', { ok: 1 }],
    ]);
    assert.deepEqual(
      logs.map((l) => [l.level, l.fields['op'], l.fields['errno']]),
      [['debug', 'lookup', 'ENOENT']],
    );
    const { totalBytes, nameBytesMax } = await vfs.statfs(ROOT);
    assert.ok(totalBytes > 0);
    assert.equal(nameBytesMax, 255);
  });
});

describe('file handles', () => {
  it('find an inode that this mount has not looked up, but no deleted one', async () => {
    const cluster = new Cluster();
    const mounts = [cluster.mount(), cluster.mount()] as const;
    const [here, there] = [mounts[0].vfs, mounts[1].vfs];
    const { ino, handle } = await createFile(here, 'f');
    assert.equal((await there.lookupInode(ROOT, ino)).ino, ino);
    for (const { timers } of mounts) timers.advance(2 * VFS_LOOKUP_HOLD_MS);
    await there.unlink(ROOT, ROOT_INO, bytes('f'));
    // The file is open, so its content still exists.
    for (const vfs of [here, there]) assert.equal(await errnoOf(vfs.lookupInode(ROOT, ino)), 'ESTALE');
    assert.equal(await errnoOf(there.open(ROOT, ino, O_RDONLY)), 'ESTALE');
    // /proc/self/fd opens it in this way.
    const again = await here.open(ROOT, ino, O_RDONLY);
    await here.release(ino, again.handle);
    await here.release(ino, handle);
    assert.equal(await errnoOf(here.open(ROOT, ino, O_RDONLY)), 'ESTALE');
  });
});
